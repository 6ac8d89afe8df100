import CFlotilla
import Logging
import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Runs code on another thread while the caller waits, so that a trap in the code stops only that thread.
///
/// A trapped thread never releases its locks, such as the lock of a `static let` that it was initializing. Later code
/// can deadlock on those locks. After the first trap, a watchdog therefore exits the process if the event loop is
/// blocked.
///
/// The unchecked `Sendable` conformance is safe because only one thread uses an instance at a time.
final class SpareThread: @unchecked Sendable {
    private static let timeoutSeconds: Int64 = 10

    /// The number of traps after which code runs on the caller's thread, where a trap terminates the process.
    ///
    /// The limit exists because each trapped thread leaks its stack and any state that it had copied. The limit is
    /// random, so that the nodes of a fleet do not all terminate at the same time.
    private let trapsMax = Int.random(in: 100...1_000)

    private final class Work {
        let body: () -> Void
        let waiting: () -> Void

        init(_ body: @escaping () -> Void, _ waiting: @escaping () -> Void) {
            self.body = body
            self.waiting = waiting
        }

        static func at(_ context: UnsafeMutableRawPointer?) -> Work? {
            context.map { Unmanaged<Work>.fromOpaque($0).takeUnretainedValue() }
        }
    }

    /// The thread that runs the code. It is started on first use, and again after each trap.
    private var spare: OpaquePointer?
    private var traps = 0
    private let loop: (any EventLoop)?
    private let logger: Logger

    /// - Parameter loop: The event loop that calls `survives`, or `nil` if worker threads call the method.
    init(for loop: (any EventLoop)?, logger: Logger) {
        self.loop = loop
        self.logger = logger
    }

    deinit { if let spare { flotilla_stop_spare(spare) } }

    /// Runs `body` on the spare thread, and waits until it returns or traps.
    ///
    /// - Parameter waiting: Called on the caller's thread after every 50 ms of waiting.
    /// - Returns: `false` if `body` trapped.
    func survives(_ body: @escaping () -> Void, waiting: @escaping () -> Void) -> Bool {
        if spare == nil, traps < trapsMax { spare = flotilla_start_spare() }
        guard let spare else {
            body()
            return true
        }
        let work = Unmanaged.passRetained(Work(body, waiting))
        defer { work.release() }
        var trap: UnsafeMutableRawPointer?
        let hasEnded = flotilla_run_on_spare(
            spare, { Work.at($0)?.body() }, { Work.at($0)?.waiting() },
            work.toOpaque(), &trap)
        if !hasEnded { noteTrap(TrapReason.text(at: trap)) }
        return hasEnded
    }

    private func noteTrap(_ reason: String) {
        spare = nil
        traps += 1
        if traps == 1, let loop {
            LoopWatchdog.watch(loop, timeout: .seconds(Self.timeoutSeconds)) { Self.endProcess(after: reason) }
        }
        logger.error("a state machine has trapped: \(reason)")
    }

    /// Exits the process because the event loop is blocked after a trap. Uses no logger and runs no exit handlers,
    /// because they may need a lock that the trapped thread still holds.
    private static func endProcess(after reason: String) -> Never {
        let line = """
            flotilla: the process ends, because its node has stood still for \(timeoutSeconds) seconds. It probably waits for a \
            lock or a `static let` that a trapped query still holds. The first trap: \(reason)\n
            """
        _ = write(STDERR_FILENO, line, line.utf8.count)
        _exit(70)
    }
}
