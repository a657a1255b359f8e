/* Replaces the random bytes of the system with the same sequence in every run. `tests/fuzz/fuzz.sh ci` preloads this library. The keys of
 * Rust's hash tables come from here. They influence which code an input reaches, and thus which inputs the fuzzer keeps. */
#include <stdlib.h>
#include <sys/random.h>

ssize_t getrandom(void *buffer, size_t length, unsigned int flags) {
  static _Thread_local unsigned int state = 1;
  unsigned char *bytes = buffer;
  (void)flags;
  for (size_t at = 0; at < length; at++) bytes[at] = (unsigned char)rand_r(&state);
  return (ssize_t)length;
}
