#include "CFlotilla.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

// The two sides wake each other through a pair of sockets, because a signal handler may write to one.
struct flotilla_spare {
    pthread_t thread;
    int caller, worker;
    _Atomic(void (*)(void *)) body;
    _Atomic(void *) context;
    // The instruction that has trapped.
    _Atomic(void *) trap;
};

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
    while (hear(spare->worker) == RUN) {
        pthread_setspecific(running, spare);
        atomic_load(&spare->body)(atomic_load(&spare->context));
        pthread_setspecific(running, NULL);
        say(spare->worker, DONE);
    }
    return NULL;
}

static void release(struct flotilla_spare *spare) {
    close(spare->caller);
    close(spare->worker);
    free(spare);
}

struct flotilla_spare *flotilla_start_spare(void) {
    pthread_once(&once, make_key);
    if (!atomic_load(&has_key) || flotilla_write_pages_at_traps() != 0) return NULL;
    struct flotilla_spare *spare = calloc(1, sizeof *spare);
    int sockets[2];
    if (spare == NULL || socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) != 0) {
        free(spare);
        return NULL;
    }
    spare->caller = sockets[0];
    spare->worker = sockets[1];
    fcntl(spare->caller, F_SETFD, FD_CLOEXEC);
    fcntl(spare->worker, F_SETFD, FD_CLOEXEC);
    struct timeval timeout = {.tv_sec = 0, .tv_usec = 50000};
    setsockopt(spare->caller, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (pthread_create(&spare->thread, NULL, serve, spare) == 0) return spare;
    release(spare);
    return NULL;
}

bool flotilla_run_on_spare(struct flotilla_spare *spare, void (*body)(void *), void (*waiting)(void *), void *context,
                           void **trap) {
    atomic_store(&spare->body, body);
    atomic_store(&spare->context, context);
    say(spare->caller, RUN);
    char word;
    while ((word = hear(spare->caller)) == SILENT) waiting(context);
    if (word == DONE) return true;
    *trap = atomic_load(&spare->trap);
    release(spare);
    return false;
}

void flotilla_stop_spare(struct flotilla_spare *spare) {
    shutdown(spare->caller, SHUT_WR);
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
    say(spare->worker, TRAPPED);
    for (;;) pause();
}
