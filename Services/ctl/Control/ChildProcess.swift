import Foundation
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A program that runs with the input and the output of this one.
///
/// Foundation's `Process` would not do: it puts each program into the background of the terminal, where none can read from it.
/// In Swift 6.3 it can also crash a process that has more than 1,350 files open.
package final class ChildProcess: Sendable {
    private let number: pid_t
    /// At a terminal the child belongs to the same group as this process: the terminal sends its signals to both, and lets both
    /// read. Otherwise it has one of its own, which can be ended with all that it has started.
    private let hasOwnGroup: Bool
    /// Afterwards another process may have its number.
    private let isOver = Mutex(false)

    /// Starts a program.
    ///
    /// - Parameter readsInput: whether the program may read from the terminal. If not, it always gets its own process group.
    /// - Throws: `ControlFailure` with status 126 or 127, as shells have them, when it can't be run.
    package init(_ command: [String], environment: [String: String], readsInput: Bool = true) throws(ControlFailure) {
        hasOwnGroup = !readsInput || isatty(STDIN_FILENO) == 0
        Self.closeOnStart()
        var number: pid_t = 0
        let error = Self.withAttributes(hasOwnGroup: hasOwnGroup) { attributes in
            Self.withStrings(command) { arguments in
                Self.withStrings(environment.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }) { variables in
                    posix_spawnp(&number, command[0], nil, attributes, arguments, variables)
                }
            }
        }
        guard error == 0 else {
            throw ControlFailure(error == ENOENT ? 127 : 126, "\(command[0]): \(String(cString: strerror(error)))")
        }
        self.number = number
    }

    /// Waits until the program has ended. A task that is cancelled ends the program.
    ///
    /// - Parameter grace: how long the program has between SIGTERM and SIGKILL.
    /// - Returns: its status; 128 and the signal's number where a signal has ended it.
    package func ended(grace: Duration) async -> Int32 {
        await withTaskCancellationHandler {
            await status()
        } onCancel: {
            end(within: grace)
        }
    }

    private func status() async -> Int32 {
        await withCheckedContinuation { continuation in
            // It does nothing but wait, for as long as the program runs.
            Thread.detachNewThread { [self] in
                var information = siginfo_t()
                while waitid(P_PID, id_t(number), &information, WEXITED | WNOWAIT) != 0, errno == EINTR {}
                let status = isOver.withLock { isOver in
                    var status: Int32 = 0
                    while waitpid(number, &status, 0) < 0, errno == EINTR {}
                    isOver = true
                    return status
                }
                let signal = status & 0x7f
                continuation.resume(returning: signal == 0 ? (status >> 8) & 0xff : 128 + signal)
            }
        }
    }

    /// Passes a signal on, unless the terminal has sent it to the program too.
    func passOn(_ signal: Int32) {
        if hasOwnGroup || signal == SIGTERM { send(signal) }
    }

    /// Has the program end, and ends it when that takes too long.
    private func end(within grace: Duration) {
        send(SIGTERM)
        // One that is stopped could not hear it.
        send(SIGCONT)
        Task {
            // The limit itself: no state is waited for.
            try await Task.sleep(for: grace)
            send(SIGKILL)
        }
    }

    private func send(_ signal: Int32) {
        isOver.withLock { isOver in
            if !isOver { _ = kill(hasOwnGroup ? -number : number, signal) }
        }
    }

    // MARK: What it starts with

    #if canImport(Darwin)
        private typealias Attributes = posix_spawnattr_t?
    #else
        private typealias Attributes = posix_spawnattr_t
    #endif

    /// The program gets input, output and errors, and not the connections of this process.
    private static func closeOnStart() {
        for name in (try? FileManager.default.contentsOfDirectory(atPath: "/dev/fd")) ?? [] {
            if let file = Int32(name), file > STDERR_FILENO { _ = fcntl(file, F_SETFD, FD_CLOEXEC) }
        }
    }

    /// Signals reach it as they would any program, though this one takes some itself, ignores SIGPIPE, and has threads that
    /// take none.
    private static func withAttributes(
        hasOwnGroup: Bool, _ body: (UnsafePointer<Attributes>) -> Int32
    ) -> Int32 {
        #if canImport(Darwin)
            var attributes: Attributes = nil
        #else
            var attributes = Attributes()
        #endif
        let error = posix_spawnattr_init(&attributes)
        guard error == 0 else { return error }
        defer { posix_spawnattr_destroy(&attributes) }
        var (none, own) = (sigset_t(), sigset_t())
        sigemptyset(&none)
        sigemptyset(&own)
        for signal in [SIGINT, SIGTERM, SIGHUP, SIGPIPE] { sigaddset(&own, signal) }
        var flags = Int32(POSIX_SPAWN_SETSIGMASK) | Int32(POSIX_SPAWN_SETSIGDEF)
        if hasOwnGroup { flags |= Int32(POSIX_SPAWN_SETPGROUP) }
        let errors = [
            posix_spawnattr_setsigmask(&attributes, &none), posix_spawnattr_setsigdefault(&attributes, &own),
            posix_spawnattr_setpgroup(&attributes, 0), posix_spawnattr_setflags(&attributes, Int16(flags)),
        ]
        return errors.first { $0 != 0 } ?? body(&attributes)
    }

    /// Lends strings as C has them: each ends with a zero, and the list with no string.
    private static func withStrings(
        _ strings: [String], _ body: (UnsafePointer<UnsafeMutablePointer<CChar>?>) -> Int32
    ) -> Int32 {
        let copies: [UnsafeMutablePointer<CChar>?] = strings.map { strdup($0) } + [nil]
        defer { for copy in copies { free(copy) } }
        return copies.withUnsafeBufferPointer { copies in copies.baseAddress.map(body) ?? EINVAL }
    }
}
