#include "CFlotilla.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>
#if defined(__linux__)
#include <sys/prctl.h>
#endif

// The two sides wake each other through sockets, because a signal handler may write to a socket. Each direction has
// its own pair, because reading from a socket also wakes a thread that is waiting at the other end.
struct flotilla_spare {
    pthread_t thread;
    int requests[2], replies[2];
#if defined(__linux__)
    bool may_pin;
    // Whether the thread is pinned to one processor, and must adopt `processors` when it wakes.
    atomic_bool is_pinned;
    cpu_set_t processors;
#endif
    _Atomic(void (*)(void *)) body;
    _Atomic(void *) context;
    // The instruction that has trapped.
    _Atomic(void *) trap;
};

enum { READER, WRITER };
enum { RUN = 'r', DONE = 'd', TRAPPED = 't', SILENT = 's' };

// Has the spare of a thread while that runs a body.
static pthread_key_t running;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static atomic_bool has_key;

static void make_key(void) { atomic_store(&has_key, pthread_key_create(&running, NULL) == 0); }

static void say(int socket, char word) {
    while (write(socket, &word, 1) < 0 && errno == EINTR) {}
}

// 0 when the other side is closed, and SILENT when the socket's receive timeout has expired.
static char hear(int socket) {
    char word = 0;
    ssize_t count;
    while ((count = read(socket, &word, 1)) < 0 && errno == EINTR) {}
    return count < 0 && errno == EAGAIN ? SILENT : word;
}

// Makes the spare thread wake on the caller's processor, which the caller is about to leave idle. Waking another idle
// processor, and then the caller's, takes several times as long as a short query.
static void pin(struct flotilla_spare *spare) {
#if defined(__linux__)
    int current = spare->may_pin ? sched_getcpu() : -1;
    if (current < 0 || sched_getaffinity(0, sizeof spare->processors, &spare->processors) != 0) return;
    cpu_set_t only;
    CPU_ZERO(&only);
    CPU_SET(current, &only);
    atomic_store(&spare->is_pinned, pthread_setaffinity_np(spare->thread, sizeof only, &only) == 0);
#else
    (void)spare;
#endif
}

// Gives the spare thread the caller's processors, before the application's code can start threads that inherit them.
static void unpin(struct flotilla_spare *spare) {
#if defined(__linux__)
    if (atomic_exchange(&spare->is_pinned, false)) sched_setaffinity(0, sizeof spare->processors, &spare->processors);
#else
    (void)spare;
#endif
}

static void *serve(void *argument) {
    struct flotilla_spare *spare = argument;
    flotilla_name_thread("flotilla-spare");
    flotilla_take_signal_stack();
    // The new thread has the mask of its creator, and a blocked trap would end the process.
    sigset_t blocked;
    sigfillset(&blocked);
    const int traps[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT};
    for (size_t i = 0; i < sizeof traps / sizeof *traps; i++) sigdelset(&blocked, traps[i]);
    pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    while (hear(spare->requests[READER]) == RUN) {
        unpin(spare);
        pthread_setspecific(running, spare);
        atomic_load(&spare->body)(atomic_load(&spare->context));
        pthread_setspecific(running, NULL);
        say(spare->replies[WRITER], DONE);
    }
    return NULL;
}

static void release(struct flotilla_spare *spare) {
    for (int end = READER; end <= WRITER; end++) {
        close(spare->requests[end]);
        close(spare->replies[end]);
    }
    free(spare);
}

static bool open_pair(int pair[2]) {
    int sockets[2];
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) != 0) return false;
    for (int end = READER; end <= WRITER; end++) {
        pair[end] = sockets[end];
        fcntl(pair[end], F_SETFD, FD_CLOEXEC);
    }
    return true;
}

struct flotilla_spare *flotilla_start_spare(void) {
    pthread_once(&once, make_key);
    if (!atomic_load(&has_key) || flotilla_write_pages_at_traps() != 0) return NULL;
    struct flotilla_spare *spare = calloc(1, sizeof *spare);
    if (spare == NULL) return NULL;
    spare->replies[READER] = spare->replies[WRITER] = spare->requests[READER] = spare->requests[WRITER] = -1;
    if (!open_pair(spare->requests) || !open_pair(spare->replies)) {
        release(spare);
        return NULL;
    }
#if defined(__linux__)
    // A system call filter, such as systemd's `~@resources`, may kill a process that sets an affinity.
    spare->may_pin = prctl(PR_GET_SECCOMP, 0, 0, 0, 0) == 0;
#endif
    struct timeval timeout = {.tv_sec = 0, .tv_usec = 50000};
    setsockopt(spare->replies[READER], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (pthread_create(&spare->thread, NULL, serve, spare) == 0) return spare;
    release(spare);
    return NULL;
}

bool flotilla_run_on_spare(struct flotilla_spare *spare, void (*body)(void *), void (*waiting)(void *), void *context,
                           void **trap) {
    atomic_store(&spare->body, body);
    atomic_store(&spare->context, context);
    pin(spare);
    say(spare->requests[WRITER], RUN);
    char word;
    while ((word = hear(spare->replies[READER])) == SILENT) waiting(context);
    if (word == DONE) return true;
    *trap = atomic_load(&spare->trap);
    release(spare);
    return false;
}

void flotilla_stop_spare(struct flotilla_spare *spare) {
    shutdown(spare->requests[WRITER], SHUT_WR);
    pthread_join(spare->thread, NULL);
    release(spare);
}

void flotilla_park_if_spare(void *instruction) {
    struct flotilla_spare *spare = atomic_load(&has_key) ? pthread_getspecific(running) : NULL;
    if (spare == NULL) return;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    atomic_store(&spare->trap, instruction);
    say(spare->replies[WRITER], TRAPPED);
    for (;;) pause();
}
