// The few C lines that Swift lacks on Linux. Nothing here decides anything; each function is one instruction sequence
// or one system call, but for what belongs to signal handlers, which Swift can't be trusted with.
#ifndef CFLOTILLA_H
#define CFLOTILLA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/// True when this CPU computes CRC32C by an instruction (SSE4.2 on x86-64, the CRC extension on arm64).
bool flotilla_crc32c_hardware_available(void);

/// CRC32C (Castagnoli) of `count` bytes, continuing `crc` (0 at the start), by the CPU's instruction.
/// The caller must have seen `flotilla_crc32c_hardware_available()` return true.
uint32_t flotilla_crc32c_hardware(uint32_t crc, const void *bytes, size_t count);

/// The same by lookup tables (slicing by eight), on any CPU.
uint32_t flotilla_crc32c_table(uint32_t crc, const void *bytes, size_t count);

/// The same by whatever this CPU has.
uint32_t flotilla_crc32c(uint32_t crc, const void *bytes, size_t count);

/// Names the calling thread, for debuggers and `top -H`; at most 15 bytes are kept.
void flotilla_name_thread(const char *name);

/// Lets other threads that are waiting for the calling thread's processor run first.
void flotilla_yield(void);

/// `open(2)` flags that Glibc's Swift overlay leaves out; 0 where the system has none.
int flotilla_open_flag_direct(void);
int flotilla_open_flag_data_sync(void);

/// Has the system write a range of a file to the disk now and waits for it; neither the file's metadata nor the disk's
/// cache is touched, so nothing is durable by it. 0, or -1 with `errno`; 0 where the system has no such call.
int flotilla_write_out(int file, int64_t offset, int64_t count);

/// Opens a file that is to say what a page of memory says, and reads it into that memory. The file is made if it is not there;
/// behind its end the memory keeps what it holds. Six more words follow the page: the number of the thread that it speaks of, or
/// 0, and five words for a `flotilla_blame`. The memory must stay until the file is closed, since signal handlers read it. The descriptor, or -1 with `errno`.
int flotilla_open_page(const char *path, void *memory, size_t count);

/// Writes a page of memory into its file; nothing is durable by it. 0, or -1 with `errno`.
int flotilla_write_page(int file, const void *memory, size_t count);

/// Closes a file that `flotilla_open_page` has opened. No signal handler writes to it any more.
void flotilla_close_page(int file);

/// The number of the calling thread, which no other has while it lives.
uint64_t flotilla_thread(void);

/// From now on a signal handler writes open pages into their files when the process traps or aborts: those that speak of the thread that
/// has met the trap, or of none; all, where somebody has sent the signal. Then the former action has the signal as it came. Where that
/// lets the process live, the next signal of the kind writes nothing. A forked child does not write the pages of its parent. 0, or -1
/// with `errno` when the system refuses.
int flotilla_write_pages_at_traps(void);

/// Names the call that is responsible for the end of the process. Five words, 1 and the range, are stored after the
/// thread number of the page at `memory`, and replace bytes 8 to 47 of the page's file.
struct flotilla_blame {
    const void *memory;
    uint64_t range[4];
};

/// Sets what a signal handler records if the calling thread traps. NULL records nothing, and withdraws the record of a
/// trap that the thread has survived.
void flotilla_set_blame(const struct flotilla_blame *blame);

/// Records `blame` now, as a signal handler would.
void flotilla_write_blame(const struct flotilla_blame *blame);

/// Has signal handlers wait before they write pages, until `flotilla_release_traps` or for a second. So what the caller writes
/// meanwhile does not replace what they write. Returns another number than before when they have begun or ended a write since.
unsigned flotilla_hold_traps(void);

/// Ends what `flotilla_hold_traps` has begun.
void flotilla_release_traps(void);

/// Gives the calling thread a stack for signal handlers, unless it has one: they run then though its own stack is full. It
/// goes with the thread. Without memory for it the thread goes on as it is.
void flotilla_take_signal_stack(void);

/// A thread that runs an application's code.
struct flotilla_machine_thread;

/// A trap that has stopped a thread for ever.
struct flotilla_trap {
    uint64_t thread;
    void *instruction;
};

/// The two ends of a pipe for traps; both are -1 if the system refuses.
struct flotilla_trap_pipe {
    int reader, writer;
};

/// The system's ID of the calling thread.
uint64_t flotilla_thread_id(void);

/// Prepares the calling thread for an application's code. The result is valid while the thread lives, and can be NULL.
struct flotilla_machine_thread *flotilla_become_machine_thread(void);

/// Makes an idle thread wake on the caller's processor, which the caller is about to leave.
void flotilla_wake_here(struct flotilla_machine_thread *thread);

/// Opens a pipe for traps, and installs the handlers of traps.
struct flotilla_trap_pipe flotilla_open_trap_pipe(void);

/// Makes a trap stop only the calling thread, and report that to a pipe. With -1, a trap ends the process. Also undoes
/// `flotilla_wake_here`.
void flotilla_report_traps_to(int pipe);

/// For the handler of traps. Never returns if the calling thread reports its traps.
void flotilla_park_if_reporting(void *instruction);

/// Waits for the report of a trap; false after the timeout.
bool flotilla_await_trap(int pipe, int milliseconds, struct flotilla_trap *trap);

/// The nanoseconds for which a thread has used a processor, and has waited for one; false if the system does not say.
bool flotilla_thread_times(uint64_t thread, uint64_t *running, uint64_t *waiting);

/// Gives the thread with the system's ID `thread` a third of the usual share of a busy processor.
void flotilla_lower_priority(uint64_t thread);

/// The messages of all fatal errors that Swift has printed so far; NULL if there is none, or the runtime does not keep them.
const char *flotilla_fatal_messages(void);

/// The file of the program or library that has an instruction, and its offset there; NULL if that is not known.
const char *flotilla_place_of(const void *instruction, uintptr_t *offset);

/// How many files the process may have open, sockets included.
uint64_t flotilla_open_files_limit(void);

/// Raises that limit as far as the process may. It stays as it is where the system refuses.
void flotilla_raise_open_files_limit(void);

/// The resident memory of the process in bytes; 0 where the system does not report it.
uint64_t flotilla_resident_bytes(void);

/// Has all threads that start from now on share one heap, so that each can reuse what another has allocated. Only for glibc.
void flotilla_share_heap(void);

/// Makes the allocator keep up to `bytes` of freed memory for reuse, including buffers of up to a quarter of that size
/// or 32 MiB, whichever is less. `bytes` must be below 2 GiB. Only for glibc.
void flotilla_keep_freed_buffers(long bytes);

/// Gives the free pages of the heap back to the system. Only for glibc.
void flotilla_trim_heap(void);

/// Nanoseconds of the monotonic clock that goes on while the machine sleeps.
uint64_t flotilla_monotonic_nanoseconds(void);

/// Nanoseconds since 1970 by the wall clock.
uint64_t flotilla_wall_nanoseconds(void);

/// Has the processor fetch the memory at an address into its cache, without waiting for it. Any address will do.
static inline void flotilla_prefetch(uintptr_t address) { __builtin_prefetch((const void *)address, 0, 2); }

#endif
