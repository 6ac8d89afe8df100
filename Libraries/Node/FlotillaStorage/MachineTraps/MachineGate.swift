import CFlotilla
import FlotillaWire
import Synchronization

/// Records which member's code each thread of a node is running. Every call into an application's code passes through
/// the gate, so that a crash or a long call can be attributed to a member.
package final class MachineGate: Sendable {
    /// A call that has not returned yet.
    package struct RunningCall: Hashable, Sendable {
        /// Distinguishes the call from earlier calls of the same kind.
        var number: UInt64
        package var uid: ServerUID
        package var kind: MachineCall
        package var blocksEventLoop: Bool
        /// The system's ID of the thread of a background call.
        package var thread: UInt64 = 0
        /// The entries that a worker thread is applying.
        var entries: ApplyMark.Range?
    }

    /// A member's most recent call that took longer than a second.
    package struct SlowCall: Equatable, Sendable {
        package var kind: MachineCall
        package var duration: Duration
    }

    struct Member {
        var id: ServerID
        var isOfApplication: Bool
    }

    private struct State {
        var members: [ServerUID: Member] = [:]
        /// The oldest call comes first.
        var backgroundCalls: [RunningCall] = []
        var lastNumber: UInt64 = 0
        var slowCalls: [ServerUID: SlowCall] = [:]
    }

    /// The entry that the event loop is applying to an application's state machine.
    package let progress = ApplyProgress()
    private let page: ApplyMarkPage
    private let state = Mutex(State())

    init(_ page: ApplyMarkPage) { self.page = page }

    // MARK: Members

    /// Registers a member of a user's cluster.
    package func add(_ id: ServerID, uid: ServerUID, isOfApplication: Bool) {
        state.withLock { $0.members[uid] = Member(id: id, isOfApplication: isOfApplication) }
    }

    package func remove(_ uid: ServerUID) { state.withLock { $0.members[uid] = nil } }

    func member(_ uid: ServerUID) -> Member? { state.withLock { $0.members[uid] } }

    var memberCount: Int { state.withLock { $0.members.count } }

    // MARK: Calls that block the event loop

    /// Whether the event loop is inside a call.
    package var isEntered: Bool { page.isInCall }

    /// Records the start of a call on the event loop, or on a thread that the event loop waits for.
    ///
    /// - Returns: Whether the caller must call `leave()`. A nested call is attributed to the outer call.
    package func enter(_ call: MachineCall, of uid: ServerUID) -> Bool {
        guard !page.isInCall else { return false }
        // A query never halts a member, so a crash in a query is not recorded.
        page.beginCall(ApplyMark.Range(call, of: uid), isBlamed: call != .query)
        return true
    }

    package func leave() { page.endCall() }

    /// Writes to the file that `call` has exceeded its time limit, so that the member halts at the next start. May
    /// block on the disk.
    package func recordOverdue(_ call: RunningCall) {
        guard call.kind != .query else { return }
        let entry = call.kind == .apply ? progress.index : .zero
        var blame = page.blame(for: ApplyMark.Range(call.kind, of: call.uid, isOverdue: true, entry: entry))
        flotilla_write_blame(&blame)
    }

    // MARK: Background calls

    /// Runs a call on the current thread, which the event loop does not wait for.
    package func runInBackground<Value>(_ range: ApplyMark.Range, _ body: () -> Value) -> Value {
        let call = state.withLock { state in
            state.lastNumber += 1
            let call = RunningCall(
                number: state.lastNumber, uid: range.uid, kind: range.call, blocksEventLoop: false,
                thread: flotilla_thread_id(),
                entries: range.isOfEntries ? range : nil)
            state.backgroundCalls.append(call)
            return call.number
        }
        defer { state.withLock { $0.backgroundCalls.removeAll { $0.number == call } } }
        guard range.call != .query else { return body() }
        return withUnsafePointer(to: page.blame(for: range)) { blame in
            flotilla_set_blame(blame)
            defer { flotilla_set_blame(nil) }
            return body()
        }
    }

    /// Ends the background call of a thread that a trap has stopped.
    package func endBackgroundCall(on thread: UInt64) {
        state.withLock { $0.backgroundCalls.removeAll { $0.thread == thread } }
    }

    /// The number of background calls that encode or decode a state.
    package var codingCallCount: Int {
        state.withLock { $0.backgroundCalls.count { $0.kind == .encoding || $0.kind == .decoding } }
    }

    /// The entries that a worker thread has been applying for the longest time.
    var oldestBackgroundEntries: (number: UInt64, range: ApplyMark.Range)? {
        state.withLock { $0.backgroundCalls.lazy.compactMap { call in call.entries.map { (call.number, $0) } }.first }
    }

    /// Forgets the running background calls, so that a regular shutdown is not attributed to them.
    package func forgetBackgroundCalls() { state.withLock { $0.backgroundCalls = [] } }

    // MARK: Observing

    package var runningCalls: [RunningCall] {
        let onLoop = page.currentCall.map { number, range in
            RunningCall(number: number, uid: range.uid, kind: range.call, blocksEventLoop: true)
        }
        return state.withLock { $0.backgroundCalls } + [onLoop].compactMap { $0 }
    }

    /// Returns the member's slow call if the call is running or has ended recently.
    package func slowCall(of uid: ServerUID) -> SlowCall? { state.withLock { $0.slowCalls[uid] } }

    func setSlowCall(_ call: SlowCall?, of uid: ServerUID) { state.withLock { $0.slowCalls[uid] = call } }
}
