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

/// Runs code on another thread while the caller waits. If the code traps, only that thread stops.
///
/// It keeps its locks for ever, such as that of a `static let` which it was initializing. Any later code may wait for them.
/// So after the first trap, the process ends if its event loop stands still.
final class SpareThread {
    private static let patienceSeconds: Int64 = 10

    /// A thread that has trapped keeps its stack, and the parts of the state that it had copied. After so many, code runs on
    /// the caller's thread, and a trap ends the process. Each node has another limit, so that they don't end together.
    private let trapsMax = Int.random(in: 100...1_000)

    private final class Work {
        let body: () -> Void
        init(_ body: @escaping () -> Void) { self.body = body }
    }

    /// Started at its first use.
    private var spare: OpaquePointer?
    private var traps = 0
    private let loop: any EventLoop
    private let logger: Logger

    init(for loop: any EventLoop, logger: Logger) {
        self.loop = loop
        self.logger = logger
    }

    deinit { if let spare { flotilla_stop_spare(spare) } }

    /// - Returns: `false` if the code has trapped.
    func survives(_ body: @escaping () -> Void) -> Bool {
        if spare == nil, traps < trapsMax { spare = flotilla_start_spare() }
        guard let spare else {
            body()
            return true
        }
        let work = Unmanaged.passRetained(Work(body))
        defer { work.release() }
        var trap: UnsafeMutableRawPointer?
        let hasEnded = flotilla_run_on_spare(
            spare, { context in context.map { Unmanaged<Work>.fromOpaque($0).takeUnretainedValue() }?.body() },
            work.toOpaque(), &trap)
        if !hasEnded { noteTrap(TrapReason.text(at: trap)) }
        return hasEnded
    }

    private func noteTrap(_ reason: String) {
        spare = nil
        traps += 1
        if traps == 1 {
            LoopWatchdog.watch(loop, patience: .seconds(Self.patienceSeconds)) { Self.endProcess(after: reason) }
        }
        logger.error("a state machine has trapped: \(reason)")
    }

    /// Uses no logger and runs no exit handlers, since these may need the same lock.
    private static func endProcess(after reason: String) -> Never {
        let line = """
            flotilla: the process ends, because its node has stood still for \(patienceSeconds) seconds. It probably waits for a \
            lock or a `static let` that a trapped query still holds. The first trap: \(reason)\n
            """
        _ = write(STDERR_FILENO, line, line.utf8.count)
        _exit(70)
    }
}
