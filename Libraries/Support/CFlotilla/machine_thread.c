#include "CFlotilla.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>
#if defined(__linux__)
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

struct flotilla_machine_thread {
    pthread_t thread;
    // The pipe to which a trap is reported, or -1 if a trap ends the process.
    atomic_int traps;
#if defined(__linux__)
    bool may_pin;
    // Whether the thread is pinned to one processor, and must adopt `processors` when it wakes.
    atomic_bool is_pinned;
    cpu_set_t processors;
#endif
};

static pthread_key_t threads;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static atomic_bool has_key;

static void make_key(void) { atomic_store(&has_key, pthread_key_create(&threads, free) == 0); }

static struct flotilla_machine_thread *own(void) { return atomic_load(&has_key) ? pthread_getspecific(threads) : NULL; }

uint64_t flotilla_thread_id(void) {
#if defined(__linux__)
    static _Thread_local uint64_t id;
    return id != 0 ? id : (id = (uint64_t)syscall(SYS_gettid));
#else
    return flotilla_thread();
#endif
}

struct flotilla_machine_thread *flotilla_become_machine_thread(void) {
    flotilla_take_signal_stack();
    // The thread has the mask of its creator, and a blocked trap would end the process.
    sigset_t blocked;
    sigfillset(&blocked);
    const int traps[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT};
    for (size_t i = 0; i < sizeof traps / sizeof *traps; i++) sigdelset(&blocked, traps[i]);
    pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    pthread_once(&once, make_key);
    struct flotilla_machine_thread *thread = atomic_load(&has_key) ? calloc(1, sizeof *thread) : NULL;
    if (thread == NULL) return NULL;
    thread->thread = pthread_self();
    thread->traps = -1;
#if defined(__linux__)
    // A system call filter, such as systemd's `~@resources`, may kill a process that sets an affinity.
    thread->may_pin = prctl(PR_GET_SECCOMP, 0, 0, 0, 0) == 0;
#endif
    pthread_setspecific(threads, thread);
    return thread;
}

// Waking another idle processor, and then the caller's, takes several times as long as a short query.
void flotilla_wake_here(struct flotilla_machine_thread *thread) {
#if defined(__linux__)
    int current = thread != NULL && thread->may_pin ? sched_getcpu() : -1;
    if (current < 0 || sched_getaffinity(0, sizeof thread->processors, &thread->processors) != 0) return;
    cpu_set_t only;
    CPU_ZERO(&only);
    CPU_SET(current, &only);
    atomic_store(&thread->is_pinned, pthread_setaffinity_np(thread->thread, sizeof only, &only) == 0);
#else
    (void)thread;
#endif
}

void flotilla_report_traps_to(int pipe) {
    struct flotilla_machine_thread *thread = own();
    if (thread == NULL) return;
#if defined(__linux__)
    // The application's code may start threads, which would inherit the single processor.
    if (atomic_exchange(&thread->is_pinned, false)) sched_setaffinity(0, sizeof thread->processors, &thread->processors);
#endif
    atomic_store(&thread->traps, pipe);
}

void flotilla_park_if_reporting(void *instruction) {
    struct flotilla_machine_thread *thread = own();
    if (thread == NULL || atomic_load(&thread->traps) < 0) return;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    struct flotilla_trap trap = {.thread = flotilla_thread_id(), .instruction = instruction};
    if (write(atomic_load(&thread->traps), &trap, sizeof trap) != sizeof trap) return;
    for (;;) pause();
}

struct flotilla_trap_pipe flotilla_open_trap_pipe(void) {
    int ends[2];
    if (flotilla_write_pages_at_traps() != 0 || pipe(ends) != 0) return (struct flotilla_trap_pipe){-1, -1};
    for (int end = 0; end < 2; end++) fcntl(ends[end], F_SETFD, FD_CLOEXEC);
    return (struct flotilla_trap_pipe){ends[0], ends[1]};
}

bool flotilla_await_trap(int pipe, int milliseconds, struct flotilla_trap *trap) {
    struct pollfd readable = {.fd = pipe, .events = POLLIN};
    int count;
    while ((count = poll(&readable, 1, milliseconds)) < 0 && errno == EINTR) {}
    return count > 0 && read(pipe, trap, sizeof *trap) == sizeof *trap;
}

bool flotilla_thread_times(uint64_t thread, uint64_t *running, uint64_t *waiting) {
    char path[64];
    snprintf(path, sizeof path, "/proc/self/task/%" PRIu64 "/schedstat", thread);
    FILE *file = fopen(path, "re");
    if (file == NULL) return false;
    bool is_read = fscanf(file, "%" SCNu64 " %" SCNu64, running, waiting) == 2 && *running > 0;
    fclose(file);
    return is_read;
}

// A much lower priority would stall other threads whenever this thread is preempted with the allocator's lock.
void flotilla_lower_priority(uint64_t thread) {
#if defined(__linux__)
    setpriority(PRIO_PROCESS, (id_t)thread, getpriority(PRIO_PROCESS, (id_t)thread) + 5);
#else
    (void)thread;
#endif
}
