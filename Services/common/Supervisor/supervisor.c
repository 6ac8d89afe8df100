// The supervisor process. It is forked from a multithreaded program, so it uses only system calls and `malloc`, which
// the C libraries keep usable after `fork`.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

#include "command.h"

/// The descriptor of the supervisor's socket.
enum { program = STDERR_FILENO + 1 };

static const int64_t second = 1000000000;

struct supervision {
    struct command command;
    struct supervisor_deadlines deadlines;
    int64_t grace;
    /// Whether the command has got SIGTERM because of its deadline.
    bool is_expired;
    /// Whether the program was told that the command lingers.
    bool lingers;
    /// Whether the program has closed its socket.
    bool is_alone;
};

static int64_t least(int64_t one, int64_t other) { return one < other ? one : other; }

int64_t supervisor_now(void) {
    struct timespec now;
#ifdef __linux__
    clock_gettime(CLOCK_BOOTTIME, &now);
#else
    clock_gettime(CLOCK_MONOTONIC, &now);
#endif
    return now.tv_sec * second + now.tv_nsec;
}

static void report(enum supervisor_event event, int value) {
    struct supervisor_report report = {event, value};
    // It fails only if the program is gone.
    send(program, &report, sizeof report, 0);
}

static void pass_on(const struct supervision *state, const struct supervisor_order *order) {
    const struct command *command = &state->command;
    if (state->lingers && order->signal == SIGINT) {
        // Processes that a shell has left in the background ignore SIGINT.
        supervisor_signal_command(command, SIGTERM);
    } else if (command->has_own_group || !order->is_from_terminal) {
        supervisor_signal_command(command, order->signal);
    }
}

static void take_orders(struct supervision *state) {
    while (!state->is_alone) {
        struct supervisor_order order;
        ssize_t count = recv(program, &order, sizeof order, MSG_DONTWAIT);
        if (count < 0 && errno == EAGAIN) return;
        if (count != sizeof order) {
            state->is_alone = true;
            state->deadlines.terminate = 0;
        } else if (order.signal != 0) {
            pass_on(state, &order);
        } else if (!state->is_expired) {
            state->deadlines = order.deadlines;
        }
    }
}

/// Waits for an order or the end of a child, but no longer than until a time.
static void await_event(const struct supervision *state, int64_t end) {
    int64_t pause = end - supervisor_now();
    if (pause <= 0) return;
    fd_set orders;
    FD_ZERO(&orders);
    if (!state->is_alone) FD_SET(program, &orders);
    sigset_t blocked;
    sigfillset(&blocked);
    sigdelset(&blocked, SIGCHLD);
    pselect(program + 1, &orders, NULL, NULL, &(struct timespec){pause / second, pause % second}, &blocked);
}

/// Sends the signals that are due. Returns when to call it again.
static int64_t enforce_deadlines(struct supervision *state, int64_t now) {
    if (now < state->deadlines.terminate) return state->deadlines.terminate;
    if (!state->is_expired) {
        state->is_expired = true;
        state->deadlines.kill = least(state->deadlines.kill, now + state->grace);
        supervisor_signal_command(&state->command, SIGTERM);
        // A stopped process could not handle the SIGTERM.
        supervisor_signal_command(&state->command, SIGCONT);
    }
    if (now < state->deadlines.kill) return state->deadlines.kill;
    supervisor_signal_command(&state->command, SIGKILL);
    return now + second / 20;
}

/// Returns when nothing of the command runs any more.
static void supervise(struct supervision *state) {
    int64_t ended_at = INT64_MAX;
    for (;;) {
        supervisor_reap(&state->command);
        if (state->command.has_ended && !supervisor_signal_command(&state->command, 0)) return;
        take_orders(state);
        int64_t now = supervisor_now();
        if (state->command.has_ended) ended_at = least(ended_at, now);
        if (!state->lingers && state->command.has_ended && now - ended_at >= second) {
            state->lingers = true;
            report(supervisor_lingers, 0);
        }
        // Poll, because no event reports that a process has become a daemon, or that the system has slept.
        int64_t pause = state->command.has_ended && !state->lingers ? second / 50 : second;
        await_event(state, least(enforce_deadlines(state, now), now + pause));
    }
}

/// Closes all files but the standard ones and the socket. The others are the program's connections and locks.
static void close_other_files(void) {
    DIR *directory = opendir("/dev/fd");
    if (!directory) return;
    for (struct dirent *entry; (entry = readdir(directory));) {
        int file = atoi(entry->d_name);
        if (file > program && file != dirfd(directory)) close(file);
    }
    closedir(directory);
}

/// It only interrupts `pselect`.
static void note_child(int signal) { (void)signal; }

/// The supervisor's main function. All signals are blocked when it is called.
static void run(const struct supervisor_plan *plan, int socket) {
    if (dup2(plan->input, STDIN_FILENO) < 0 && plan->input != STDIN_FILENO) return;
    if (dup2(socket, program) < 0 || fcntl(program, F_SETFD, FD_CLOEXEC) != 0) return;
    close_other_files();
#ifdef __linux__
    // With a name of its own, the supervisor survives when the program is killed by name.
    prctl(PR_SET_NAME, "command-watch");
#endif
    sigaction(SIGCHLD, &(struct sigaction){.sa_handler = note_child, .sa_flags = SA_NOCLDSTOP}, NULL);
    if (supervisor_now() >= plan->deadlines.terminate) return report(supervisor_expired, 128 + SIGTERM);
    struct supervision state = {.deadlines = plan->deadlines, .grace = plan->grace};
    int error = supervisor_start_command(plan, &state.command);
    if (error != 0) return report(supervisor_failed, error);
    // In its own session, the supervisor survives when the program's process group is killed or suspended.
    setsid();
    report(supervisor_started, state.command.process);
    supervise(&state);
    report(state.is_expired ? supervisor_expired : supervisor_ended, state.command.status);
}

pid_t supervisor_start(const struct supervisor_plan *plan, int *socket) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return -1;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t supervisor = fork();
    if (supervisor == 0) {
        close(ends[0]);
        run(plan, ends[1]);
        _exit(0);
    }
    int error = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(ends[1]);
    if (supervisor < 0) close(ends[0]);
    *socket = ends[0];
    errno = error;
    return supervisor;
}
