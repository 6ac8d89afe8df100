// Tells ThreadSanitizer about contended uses of Swift's `Mutex` on Linux. The contended paths are in a library without
// instrumentation, so the sanitizer would report the data that such a mutex protects.
#define _GNU_SOURCE
#include <dlfcn.h>

#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define METHOD __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

typedef METHOD void Lock(unsigned thread, SELF void *mutex);
typedef METHOD void Unlock(SELF void *mutex);

void __tsan_acquire(void *address);
void __tsan_release(void *address);
// These definitions take precedence over the library's definitions.
METHOD void lock(unsigned thread, SELF void *mutex) __asm__(LOCK);
METHOD void unlock(SELF void *mutex) __asm__(UNLOCK);

static Lock *library_lock;
static Unlock *library_unlock;

__attribute__((constructor)) static void find_methods(void) {
    library_lock = (Lock *)dlsym(RTLD_NEXT, LOCK);
    library_unlock = (Unlock *)dlsym(RTLD_NEXT, UNLOCK);
}

METHOD void lock(unsigned thread, SELF void *mutex) {
    library_lock(thread, mutex);
    __tsan_acquire(mutex);
}

METHOD void unlock(SELF void *mutex) {
    __tsan_release(mutex);
    library_unlock(mutex);
}
