// Pipes, terminals and files as a program expects them: it waits until they are ready. Whoever shares one may have made it
// non-blocking, as ssh and Node.js do; that is left so, for it would change under them. No signal's handler interrupts them.
#pragma once

#include <chrono>
#include <cstddef>
#include <expected>
#include <span>
#include <string_view>
#include <system_error>

namespace reel::harness {

// How many bytes came: at least one, or 0 at the end. `into` is not empty.
[[nodiscard]] std::expected<std::size_t, std::error_code> read_some(int descriptor, std::span<char> into);
// After an error any part of it may have been written.
[[nodiscard]] std::error_code write_all(int descriptor, std::string_view bytes);
// As write_all, for a process that has blocked SIGINT and SIGTERM to hear them between its writes. While one of them waits, a reader
// that takes nothing for kStalled is given up: errc::interrupted. Of lines up to PIPE_BUF bytes it has no part then, or all.
inline constexpr std::chrono::seconds kStalled{2};
[[nodiscard]] std::error_code write_lines(int descriptor, std::string_view lines);

// Once, before anything is opened or printed. No file gets the number of a standard stream that is closed, and using such a stream
// still fails. Where stdout or stderr is non-blocking by now, stdio waits for it instead of losing what is printed.
void prepare_standard_streams();

}  // namespace reel::harness
