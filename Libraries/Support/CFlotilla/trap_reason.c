#include "CFlotilla.h"

#include <dlfcn.h>
#include <stdatomic.h>

#if defined(__ELF__)
// Swift's runtime keeps the messages for crash reporters. Weak, since not every version has the function.
extern _Atomic(const char *) *swift_getFatalErrorMessageBuffer(void) __attribute__((weak));
#endif

const char *flotilla_fatal_messages(void) {
#if defined(__ELF__)
    if (swift_getFatalErrorMessageBuffer != NULL) return atomic_load(swift_getFatalErrorMessageBuffer());
#endif
    return NULL;
}

const char *flotilla_place_of(const void *instruction, uintptr_t *offset) {
    Dl_info place;
    if (dladdr(instruction, &place) == 0) return NULL;
    *offset = (uintptr_t)instruction - (uintptr_t)place.dli_fbase;
    return place.dli_fname;
}
