#include "CFlotilla.h"

#include <stdio.h>
#include <unistd.h>
#if defined(__GLIBC__)
#include <malloc.h>
#endif

uint64_t flotilla_resident_bytes(void) {
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file) return 0;
    unsigned long long pages = 0;
    if (fscanf(file, "%*s %llu", &pages) != 1) pages = 0;
    fclose(file);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

void flotilla_share_heap(void) {
#if defined(__GLIBC__)
    mallopt(M_ARENA_MAX, 1);
#endif
}

void flotilla_keep_freed_buffers(long bytes) {
#if defined(__GLIBC__)
    mallopt(M_MMAP_THRESHOLD, bytes / 4 < 32 << 20 ? (int)(bytes / 4) : 32 << 20);
    mallopt(M_TRIM_THRESHOLD, (int)bytes);
#else
    (void)bytes;
#endif
}

void flotilla_trim_heap(void) {
#if defined(__GLIBC__)
    malloc_trim(0);
#endif
}
