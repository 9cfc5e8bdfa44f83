# cmake -DROOT=TREE -DOUTPUT=FILE -P source_digest.cmake: writes the definition of source_digest() (campaign_file.h), unless it is
# there already.
string(REPLACE "[" "?" pattern "${ROOT}")  # a bracket would begin a set of characters
string(REPLACE "]" "?" pattern "${pattern}")
set(lines "")
foreach(room IN ITEMS harness/campaign harness/disk harness/simulation io model node sim)
  file(GLOB_RECURSE sources RELATIVE "${ROOT}" "${pattern}/${room}/*.cc" "${pattern}/${room}/*.h" "${pattern}/${room}/*.capnp")
  if(NOT sources)
    message(FATAL_ERROR "no sources in ${ROOT}/${room}")
  endif()
  list(FILTER sources EXCLUDE REGEX "_test\\.cc$|_benchmark\\.cc$|_for_tests\\.|/test_|/\\.")
  foreach(source IN LISTS sources)
    file(SHA1 "${ROOT}/${source}" digest)
    string(APPEND lines "${digest} ${source}\n")
  endforeach()
endforeach()
string(SHA1 digest "${lines}")
string(SUBSTRING "${digest}" 0 16 digest)
file(CONFIGURE OUTPUT "${OUTPUT}" CONTENT "namespace reel::harness { const char* source_digest() { return \"${digest}\"; } }\n")
