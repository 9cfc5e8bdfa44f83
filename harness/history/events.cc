#include "harness/history/events.h"

#include <algorithm>
#include <utility>

namespace reel::harness {
namespace {

std::optional<EventType> type_of(std::string_view name) {
  for (const EventType type : {EventType::invoke, EventType::ok, EventType::fail, EventType::info}) {
    if (name == name_of(type)) return type;
  }
  return std::nullopt;
}

bool is_name(const Form& form) {
  return form.kind == Form::Kind::keyword || form.kind == Form::Kind::string ||
         form.kind == Form::Kind::symbol;
}

bool is_alphanumeric(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

std::string_view last_word(std::string_view text) {
  text = text.substr(0, text.find_last_not_of(" \t") + 1);
  return text.substr(text.find_last_of(" \t") + 1);
}

bool is_digits(std::string_view word) {
  return !word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos;
}

// The process, and what begins with the type; nothing if the line is no event.
std::optional<std::pair<std::string_view, std::string_view>> divide_log_line(std::string_view line) {
  constexpr std::size_t kNowhere = std::string_view::npos;
  // Stack traces have tabs, too, and in jepsen.log so has the time in front of each line.
  if (const std::size_t tab = line.find("\t:"); tab != kNowhere) {
    const std::string_view process = last_word(line.substr(0, tab));
    const std::string_view behind = line.substr(tab + 1);
    const std::size_t type_end = behind.find_first_of(" \t");
    const bool has_type = type_of(behind.substr(1, type_end - 1)).has_value();
    const bool has_f = type_end != kNowhere && behind.substr(type_end + 1).starts_with(':');
    // Two of the three make an event; what is wrong with the third is told.
    if (is_digits(process) ? has_type || has_f : has_type && has_f) return {{process, behind}};
  }
  // Spaces are everywhere: here it takes a number, a type and a keyword. Where the number comes first, any keyword is meant as a type.
  for (std::size_t at = line.find(" :"); at != kNowhere; at = line.find(" :", at + 1)) {
    const std::size_t type_end = line.find(' ', at + 1);
    if (type_end == kNowhere) break;
    const std::size_t f = line.find_first_not_of(' ', type_end);
    const std::string_view process = last_word(line.substr(0, at));
    if (f == kNowhere || line[f] != ':' || !is_digits(process)) continue;
    const std::string_view before(line.data(), process.data());
    const bool is_first =
        before.find_first_not_of(' ') == kNowhere || (before.contains("jepsen.") && before.ends_with(" - "));
    if (is_first || type_of(line.substr(at + 2, type_end - at - 2))) return {{process, line.substr(at + 1)}};
  }
  return std::nullopt;
}

// `[{"`, with any blanks.
bool begins_an_array_of_json(std::string_view text) {
  std::size_t at = 0;
  for (const char wanted : {'[', '{', '"'}) {
    at = text.find_first_not_of(" \t\r\n", at);
    if (at == std::string_view::npos || text[at++] != wanted) return false;
  }
  return true;
}

class EventReader {
 public:
  EventReader(std::string_view text, const EventSink& sink) : text_(text), sink_(sink) {}

  std::expected<EventCount, Malformed> read(HistoryFormat format) {
    const bool good = format == HistoryFormat::edn ? read_edn() : read_lines(format);
    if (!good && count_.events == 0 && begins_an_array_of_json(text_))
      malformed_.reason =
          "JSON must have an event a line, and no array around them: `jq -c '.[]'` makes it so";
    if (!good) return std::unexpected(std::move(malformed_));
    return count_;
  }

 private:
  bool fail(std::uint64_t line, std::string reason) {
    malformed_ = {line, std::move(reason)};
    return false;
  }
  bool read_edn();
  bool read_lines(HistoryFormat format);
  bool read_json_line(std::string_view line, std::uint64_t number);
  bool read_log_line(std::string_view line, std::uint64_t number);
  bool take_map(const Form& map, std::uint64_t line);
  // False: it is nobody's, or `problem` says what is wrong.
  bool take_process(const Form& form, bool is_info, Event& event, std::string& problem) const;
  bool hand_over(const Event& event);

  std::string_view text_;
  const EventSink& sink_;
  Forms forms_;
  EventCount count_;
  Malformed malformed_;
};

bool EventReader::read_edn() {
  FormReader reader(text_, Notation::edn);
  const char end = reader.take('[') ? ']' : reader.take('(') ? ')' : '\0';
  while (!reader.at_end()) {
    if (reader.take("#_")) {
      if (!reader.read(forms_)) return fail(reader.line(), reader.problem());
      continue;
    }
    if (end != '\0' && reader.take(end)) {
      return reader.at_end() || fail(reader.line(), "there is something behind the vector's end");
    }
    const std::uint64_t line = reader.line();
    const std::optional<Form> form = reader.read(forms_);
    if (!form) return fail(reader.line(), reader.problem());
    if (!take_map(*form, line)) return false;
  }
  return end == '\0' || fail(reader.line(), std::string("a '") + end + "' is missing at the end");
}

bool EventReader::read_lines(HistoryFormat format) {
  std::uint64_t number = 0;
  for (std::size_t at = 0; at < text_.size();) {
    ++number;
    const std::size_t end = std::min(text_.find('\n', at), text_.size());
    std::string_view line = text_.substr(at, end - at);
    at = end + 1;
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.find_first_not_of(" \t") == std::string_view::npos) continue;
    const bool good =
        format == HistoryFormat::jsonl ? read_json_line(line, number) : read_log_line(line, number);
    if (!good) return false;
  }
  return true;
}

bool EventReader::read_json_line(std::string_view line, std::uint64_t number) {
  FormReader reader(line, Notation::json, number);
  const std::optional<Form> form = reader.read(forms_);
  if (!form) return fail(number, reader.problem());
  if (!reader.at_end()) return fail(number, "there is something behind the object");
  return take_map(*form, number);
}

bool EventReader::read_log_line(std::string_view line, std::uint64_t number) {
  const auto divided = divide_log_line(line);
  if (!divided) {
    ++count_.skipped;
    return true;
  }
  Event event;
  event.line = number;
  const auto [process, behind] = *divided;
  FormReader name(process, Notation::edn, number);
  const std::optional<Form> who = name.read(forms_);
  std::string problem = "the word before the type is no process";
  if (!who || !name.at_end()) return fail(number, std::move(problem));
  problem.clear();
  const bool client = take_process(*who, behind.starts_with(":info"), event, problem);
  if (!problem.empty()) return fail(number, std::move(problem));
  if (!client) {
    ++count_.skipped;
    return true;
  }
  FormReader rest(behind, Notation::edn, number);
  Form fields[2];
  for (Form& field : fields) {
    const std::optional<Form> read = rest.read(forms_);
    if (!read || read->kind != Form::Kind::keyword)
      return fail(number, "a type and an f must follow the process");
    field = *read;  // a keyword: it refers to the text
  }
  const std::optional<EventType> type = type_of(fields[0].text);
  if (!type)
    return fail(number, "'" + std::string(fields[0].text) + "' is none of invoke, ok, fail and info");
  event.type = *type;
  event.f = fields[1].text;
  std::optional<Form> value;
  if (!rest.at_end()) {
    value = rest.read(forms_);
    if (!value) return fail(number, rest.problem());
    event.value = &*value;
  }
  event.has_error = !rest.at_end() && !(rest.take("nil") && rest.at_end());
  return hand_over(event);
}

bool EventReader::take_process(const Form& form, bool is_info, Event& event, std::string& problem) const {
  if (form.kind == Form::Kind::integer && form.integer >= 0) {
    event.process = static_cast<std::uint64_t>(form.integer);
    return true;
  }
  const bool is_other = is_name(form) && (is_info || form.text.find("nemesis") != std::string_view::npos);
  if (!is_other)
    problem = "the process of a client must be a number from 0 on, and is " + text_of(form, forms_);
  return false;
}

bool EventReader::take_map(const Form& map, std::uint64_t line) {
  if (map.kind != Form::Kind::map)
    return fail(line, "an event must be a map, and is " + text_of(map, forms_));
  const Form* process = forms_.find(map, "process");
  if (process == nullptr) return fail(line, "an event has no process");
  Event event;
  event.line = line;
  std::string problem;
  const Form* type = forms_.find(map, "type");
  const bool client = take_process(*process, type != nullptr && type->text == "info", event, problem);
  if (!problem.empty()) return fail(line, std::move(problem));
  if (!client) {
    ++count_.skipped;
    return true;
  }
  const Form* f = forms_.find(map, "f");
  if (type == nullptr || !is_name(*type)) return fail(line, "an event has no type");
  if (f == nullptr || !is_name(*f) || f->text.empty()) return fail(line, "an event has no f");
  const std::optional<EventType> known = type_of(type->text);
  if (!known)
    return fail(line, "the type " + text_of(*type, forms_) + " is none of invoke, ok, fail and info");
  event.type = *known;
  event.f = f->text;
  event.key = forms_.find(map, "key");
  event.value = forms_.find(map, "value");
  event.id = forms_.find(map, "id");
  const Form* error = forms_.find(map, "error");
  event.has_error = error != nullptr && error->kind != Form::Kind::nil;
  return hand_over(event);
}

bool EventReader::hand_over(const Event& event) {
  ++count_.events;
  std::optional<std::string> wrong = sink_(event, forms_);
  return !wrong || fail(event.line, std::move(*wrong));
}

}  // namespace

const char* name_of(HistoryFormat format) {
  switch (format) {
    case HistoryFormat::jsonl: return "jsonl";
    case HistoryFormat::edn: return "edn";
    case HistoryFormat::jepsen_log: return "jepsen-log";
  }
  return "";
}

const char* name_of(EventType type) {
  switch (type) {
    case EventType::invoke: return "invoke";
    case EventType::ok: return "ok";
    case EventType::fail: return "fail";
    case EventType::info: return "info";
  }
  return "";
}

HistoryFormat guess_format(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos) return HistoryFormat::jsonl;
  const char c = text[first];
  const std::size_t second = text.find_first_not_of(" \t\r\n", first + 1);
  // "[main] INFO ..."
  if (c == '[' && second != std::string_view::npos && is_alphanumeric(text[second]))
    return HistoryFormat::jepsen_log;
  if (c == '[' || c == '#' || c == ';' || c == '(') return HistoryFormat::edn;
  if (c != '{') return HistoryFormat::jepsen_log;
  const bool json = second == std::string_view::npos || text[second] == '"' || text[second] == '}';
  return json ? HistoryFormat::jsonl : HistoryFormat::edn;
}

std::expected<EventCount, Malformed> read_events(std::string_view text, HistoryFormat format,
                                                 const EventSink& sink) {
  return EventReader(text, sink).read(format);
}

}  // namespace reel::harness
