// A supervisor is a small process between this program and a command that it runs. It ends the command in time even if
// this program is killed or suspended. It is written in C, because Swift must not run between `fork` and `exec`.
#ifndef CSUPERVISOR_H
#define CSUPERVISOR_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/// The supervisor's clock, in nanoseconds. It goes on while the system sleeps.
int64_t supervisor_now(void);

/// When a command gets SIGTERM and SIGKILL, by the supervisor's clock.
struct supervisor_deadlines {
    int64_t terminate;
    int64_t kill;
};

/// A command to run.
struct supervisor_plan {
    /// Both lists end with a null pointer.
    char *const *arguments;
    char *const *environment;
    /// The file that becomes its standard input.
    int input;
    /// Whether it gets a process group of its own. If not, it shares the terminal with this program.
    bool has_own_group;
    /// The longest time between SIGTERM and SIGKILL, in nanoseconds.
    int64_t grace;
    struct supervisor_deadlines deadlines;
};

/// What this program sends to its supervisor. When the socket is closed, the supervisor ends the command.
struct supervisor_order {
    /// A signal for the command, or 0 for new deadlines. Deadlines don't change once the first has passed.
    int signal;
    /// Whether the terminal has sent the signal to this program's whole process group.
    bool is_from_terminal;
    struct supervisor_deadlines deadlines;
};

enum __attribute__((enum_extensibility(closed))) supervisor_event {
    /// The command runs. The value is its process ID.
    supervisor_started,
    /// It can't be run. The value is an `errno`.
    supervisor_failed,
    /// It has ended a while ago, but processes that it has started still run.
    supervisor_lingers,
    /// All processes of the command have ended. The value is its exit status, as a shell reports it.
    supervisor_ended,
    /// The same, after a deadline has passed.
    supervisor_expired,
};

/// What a supervisor sends to this program.
struct supervisor_report {
    enum supervisor_event event;
    int value;
};

/// Starts a supervisor, which starts the command. The command gets only standard input, output and error. It ignores
/// the signals that this program ignored at its start.
///
/// Returns the supervisor's process ID, and stores the socket to it in `socket`. On failure, returns -1 and sets
/// `errno`.
pid_t supervisor_start(const struct supervisor_plan *plan, int *socket);

/// Catches SIGINT, SIGTERM and SIGHUP from now on, unless this program ignored them at its start. Call it once.
///
/// Returns a pipe from which each signal can be read as a `supervisor_order`; or -1 with `errno`.
int supervisor_catch_signals(void);

#endif
