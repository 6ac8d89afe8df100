#include "CFlotilla.h"

#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>

// Room for Swift's own crash handler too, which wants 16 KiB beyond what the system asks for.
#define STACK_BYTES (64 << 10)

// Keeps the stack of each thread, and gives it back when the thread ends.
static pthread_key_t stacks;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static bool has_key;

static void give_back(void *memory) {
    stack_t none = {.ss_flags = SS_DISABLE, .ss_size = STACK_BYTES};
    sigaltstack(&none, NULL);
    munmap(memory, STACK_BYTES);
}

static void make_key(void) { has_key = pthread_key_create(&stacks, give_back) == 0; }

void flotilla_take_signal_stack(void) {
    stack_t present;
    if (sigaltstack(NULL, &present) != 0 || !(present.ss_flags & SS_DISABLE)) return;
    pthread_once(&once, make_key);
    if (!has_key) return;
    void *memory = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) return;
    stack_t stack = {.ss_sp = memory, .ss_size = STACK_BYTES};
    if (pthread_setspecific(stacks, memory) == 0 && sigaltstack(&stack, NULL) == 0) return;
    pthread_setspecific(stacks, NULL);
    munmap(memory, STACK_BYTES);
}
