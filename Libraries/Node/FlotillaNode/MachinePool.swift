import CFlotilla
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The threads that run an application's code, which may trap or never return. Calls are not queued: the pool wakes an
/// idle thread or starts a new thread.
final class MachinePool: Sendable {
    /// The unchecked `Sendable` conformance is safe because a caller passes other closures only while it waits.
    struct Call: @unchecked Sendable {
        /// Whether a trap stops only the call's thread. The code must not change any state.
        var survivesTraps = false
        var body: () -> Void
        /// Called on the watchdog's thread if the call exceeds its time limit.
        var overdue: () -> Void = {}
        /// Called with `false` if the call has trapped.
        var ended: (_ hasReturned: Bool) -> Void
    }

    /// The unchecked `Sendable` conformance is safe because `system` stays valid while the thread waits for its inbox.
    private struct IdleThread: @unchecked Sendable {
        /// Receives the next call, or `.some(nil)` to end the thread.
        let inbox: Monitor<Call??>
        let system: OpaquePointer?
    }

    private struct State {
        /// `nil` after `stop()`.
        var idle: [IdleThread]? = []
        var running: [UInt64: (call: Call, isOverdue: Bool)] = [:]
    }

    private let idleThreadsMax: Int
    private let traps: flotilla_trap_pipe
    private let state = Mutex(State())

    init(idleThreadsMax: Int, handlesTraps: Bool) {
        self.idleThreadsMax = idleThreadsMax
        traps = handlesTraps ? flotilla_open_trap_pipe() : flotilla_trap_pipe(reader: -1, writer: -1)
    }

    deinit { for end in [traps.reader, traps.writer] where end >= 0 { close(end) } }

    /// - Parameter isAwaited: Whether the caller blocks until the call has ended.
    func run(_ call: Call, isAwaited: Bool = false) {
        guard let thread = state.withLock({ $0.idle?.popLast() }) else {
            return DedicatedThread(name: "flotilla-app") { [self] in serve(startingWith: call) }.detach()
        }
        if isAwaited { flotilla_wake_here(thread.system) }
        thread.inbox.withLock { $0 = call }
    }

    /// Makes each thread exit as soon as the thread is idle. Does not wait for the threads.
    func stop() {
        for thread in state.withLock({ $0.idle.take() }) ?? [] { thread.inbox.withLock { $0 = .some(nil) } }
    }

    /// Lowers the priority of an overdue call's thread, because a thread cannot be stopped safely.
    func demote(_ thread: UInt64) {
        let call: Call? = state.withLock { state in
            state.running[thread]?.isOverdue = true
            if state.running[thread] != nil { flotilla_lower_priority(thread) }
            return state.running[thread]?.call
        }
        call?.overdue()
    }

    /// Waits until a trap stops a thread. The caller must then end the returned call.
    func nextTrap(within timeout: Duration) -> (thread: UInt64, call: Call?, reason: String)? {
        var trap = flotilla_trap()
        guard flotilla_await_trap(traps.reader, Int32(timeout / .milliseconds(1)), &trap) else { return nil }
        return state.withLock { [thread = trap.thread, address = UInt(bitPattern: trap.instruction)] state in
            let call = state.running.removeValue(forKey: thread)?.call
            let isAlone = !state.running.values.contains { $0.call.survivesTraps }
            return (thread, call, SurvivedTraps.add(at: address, isAlone: isAlone))
        }
    }

    private func serve(startingWith first: Call) {
        let (id, thread) = (
            flotilla_thread_id(), IdleThread(inbox: Monitor(nil), system: flotilla_become_machine_thread())
        )
        var next: Call? = first
        while let call = next.take() {
            state.withLock { $0.running[id] = (call, false) }
            flotilla_report_traps_to(call.survivesTraps && SurvivedTraps.allowsMore ? traps.writer : -1)
            call.body()
            flotilla_report_traps_to(-1)
            let isKept = state.withLock { state in
                // A thread cannot regain its priority.
                guard state.running.removeValue(forKey: id)?.isOverdue == false, let count = state.idle?.count,
                    count < idleThreadsMax
                else { return false }
                state.idle?.append(thread)
                return true
            }
            (consume call).ended(true)
            if isKept { next = thread.inbox.wait(until: { $0 != nil }, then: { $0.take() ?? nil }) }
        }
    }
}
