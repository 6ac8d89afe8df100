import DequeModule
import NIOCore

/// Tracks accepted connections that have not completed their TLS handshake. Limits their number, their duration and
/// their share of the event loop's time.
///
/// The class is not thread-safe, and must be used only on its event loop.
package final class HandshakeQueue {
    /// The limits for unauthenticated connections. Tests use lower values.
    package struct Limits: Sendable {
        /// The maximum number of unauthenticated connections.
        package var connections = 512
        /// The time within which a connection must complete its handshake.
        package var time = TimeAmount.seconds(5)
        /// The maximum size in bytes of the first TLS record, which contains the ClientHello.
        package var firstRecordBytes = 8 << 10
        /// The maximum number of bytes that a peer may send during its handshake.
        package var handshakeBytes = 32 << 10
        /// The longest expected response time of a distant peer. A handshake that waits longer is considered stalled.
        package var answerTime = TimeAmount.milliseconds(250)

        package init() {}
    }

    let limits: Limits
    private let loop: any EventLoop
    /// Called with `true` when the listener should stop accepting connections, and with `false` when it should resume.
    private let pause: (Bool) -> Void
    /// All unauthenticated connections, in the order in which they were accepted.
    private var gates: [ConnectionGate] = []
    /// The connections that are ready for the next step of a handshake that has already begun. These connections are
    /// served before the connections in `new`, because a completed handshake refunds its time to the `HandshakeBudget`.
    private var begun: Deque<ConnectionGate> = []
    private var new: Deque<ConnectionGate> = []
    private var budget: HandshakeBudget
    private var isScheduled = false
    private var isPaused = false

    package init(on loop: any EventLoop, limits: Limits = Limits(), pause: @escaping (Bool) -> Void) {
        self.loop = loop
        self.limits = limits
        self.pause = pause
        budget = HandshakeBudget(at: loop.now)
    }

    /// The number of connections that have not completed their handshake.
    package var count: Int { gates.count }

    /// The time on the event loop's clock, which also drives the timers.
    var now: NIODeadline { loop.now }

    // MARK: Connections

    /// Closes the connection whose peer has been silent for the longest time, among those for which the node is
    /// waiting.
    ///
    /// - Returns: Whether a connection was closed.
    package func makeRoom() -> Bool {
        guard let gate = gates.filter({ !$0.isReady }).min(by: { $0.waitsSince < $1.waitsSince }) else { return false }
        gate.close()
        return true
    }

    /// Starts tracking a newly accepted connection. At the connection limit, first closes the longest idle connection.
    func add(_ gate: ConnectionGate) {
        if gates.count >= limits.connections { _ = makeRoom() }
        gates.append(gate)
        checkCapacity()
    }

    func remove(_ gate: ConnectionGate) {
        gates.removeAll { $0 === gate }
        begun.removeAll { $0 === gate }
        new.removeAll { $0 === gate }
        checkCapacity()
    }

    /// Pauses or resumes accepting connections. Accepting pauses shortly before the limit if most handshakes are making
    /// progress, because evicted clients would only reconnect. Further connections wait in the listen backlog.
    private func checkCapacity() {
        let isCrowded = gates.count >= limits.connections - limits.connections / (isPaused ? 4 : 8) && isBusy
        guard isCrowded != isPaused else { return }
        isPaused = isCrowded
        pause(isCrowded)
        if isCrowded { checkCapacityLater() }
    }

    /// Schedules another capacity check while accepting is paused, because handshakes that are making progress can
    /// stall.
    private func checkCapacityLater() {
        loop.assumeIsolated().scheduleTask(in: limits.answerTime) {
            guard self.isPaused else { return }
            self.checkCapacity()
            if self.isPaused { self.checkCapacityLater() }
        }
    }

    /// Whether at least half of the connections are making progress: they are ready for a handshake step, or the node
    /// has waited less than `answerTime` for their next message.
    private var isBusy: Bool {
        let earliest = now - limits.answerTime
        return 2 * gates.count { $0.isReady || $0.hasBegun && $0.waitsSince > earliest } >= gates.count
    }

    // MARK: Steps

    /// Queues a connection for the next step of its handshake.
    func enqueue(_ gate: ConnectionGate, hasBegun: Bool) {
        if hasBegun { begun.append(gate) } else { new.append(gate) }
        schedule()
    }

    /// Schedules the next handshake step when the budget allows. Each step is a separate task, so that the event loop's
    /// other work runs between steps.
    private func schedule() {
        guard !isScheduled, !begun.isEmpty || !new.isEmpty else { return }
        isScheduled = true
        let isolated = loop.assumeIsolated()
        let now = now
        guard budget.next > now else { return isolated.execute { self.step() } }
        isolated.scheduleTask(in: budget.next - now) { self.step() }
    }

    private func step() {
        isScheduled = false
        if let gate = begun.popFirst() ?? new.popFirst() {
            let start = now
            let isOver = gate.step()
            let end = now
            gate.spent = gate.spent + (end - start)
            budget.spend(end - start, at: end)
            if isOver { budget.giveBack(gate.spent, at: end) }
        }
        schedule()
    }
}
