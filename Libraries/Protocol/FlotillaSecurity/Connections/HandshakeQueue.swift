import DequeModule
import NIOCore

/// The accepted connections that nobody knows yet. Bounds how many there are, how long they may take, and how much of the event
/// loop's time they get.
///
/// Not thread-safe: it belongs to its event loop.
package final class HandshakeQueue {
    /// The limits, which tests lower.
    package struct Limits: Sendable {
        /// How many connections there may be.
        package var connections = 512
        /// How long each may take.
        package var time = TimeAmount.seconds(5)
        /// The first record of a TLS connection, which holds the hello.
        package var firstRecordBytes = 8 << 10
        /// All that one side sends in a handshake.
        package var handshakeBytes = 32 << 10
        /// How long an answer may take from far away.
        package var answerTime = TimeAmount.milliseconds(250)

        package init() {}
    }

    let limits: Limits
    private let loop: any EventLoop
    /// Called when no more connections should be accepted for now, and when they should be again.
    private let pause: (Bool) -> Void
    /// In the order in which they were accepted.
    private var gates: [ConnectionGate] = []
    /// Those that have sent what the next step needs. Handshakes that have begun go first: their end gives time back.
    private var begun: Deque<ConnectionGate> = []
    private var new: Deque<ConnectionGate> = []
    private var budget: HandshakeBudget
    private var isScheduled = false
    private var isPaused = false

    package init(on loop: any EventLoop, limits: Limits = Limits(), pause: @escaping (Bool) -> Void) {
        self.loop = loop
        self.limits = limits
        self.pause = pause
        budget = HandshakeBudget(at: .now())
    }

    /// How many connections there are.
    package var count: Int { gates.count }

    // MARK: Connections

    /// Closes the connection that has kept the node waiting longest.
    ///
    /// - Returns: whether there was one.
    package func makeRoom() -> Bool {
        guard let gate = gates.filter({ !$0.isReady }).min(by: { $0.waitsSince < $1.waitsSince }) else { return false }
        gate.close()
        return true
    }

    /// Takes a connection.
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

    /// Stops accepting shortly before all room is taken, if most connections get on with their handshakes: whoever is closed to
    /// make room only comes back. The next ones wait in the system's queue.
    private func checkCapacity() {
        let isCrowded = gates.count >= limits.connections - limits.connections / (isPaused ? 4 : 8) && isBusy
        guard isCrowded != isPaused else { return }
        isPaused = isCrowded
        pause(isCrowded)
        if isCrowded { checkCapacityLater() }
    }

    /// Looks again, as those that get on may fall silent.
    private func checkCapacityLater() {
        loop.assumeIsolated().scheduleTask(in: limits.answerTime) {
            guard self.isPaused else { return }
            self.checkCapacity()
            if self.isPaused { self.checkCapacityLater() }
        }
    }

    /// Whether most connections wait for the node, or have kept it waiting for no longer than an answer may take.
    private var isBusy: Bool {
        let earliest = NIODeadline.now() - limits.answerTime
        return 2 * gates.count { $0.isReady || $0.hasBegun && $0.waitsSince > earliest } >= gates.count
    }

    // MARK: Steps

    /// Has a connection take the next step of its handshake when it is its turn.
    func enqueue(_ gate: ConnectionGate, hasBegun: Bool) {
        if hasBegun { begun.append(gate) } else { new.append(gate) }
        schedule()
    }

    /// One step in each tick, so that everything else of the loop goes on in between.
    private func schedule() {
        guard !isScheduled, !begun.isEmpty || !new.isEmpty else { return }
        isScheduled = true
        let isolated = loop.assumeIsolated()
        let now = NIODeadline.now()
        guard budget.next > now else { return isolated.execute { self.step() } }
        isolated.scheduleTask(in: budget.next - now) { self.step() }
    }

    private func step() {
        isScheduled = false
        if let gate = begun.popFirst() ?? new.popFirst() {
            let start = NIODeadline.now()
            let isOver = gate.step()
            let end = NIODeadline.now()
            gate.spent = gate.spent + (end - start)
            budget.spend(end - start, at: end)
            if isOver { budget.giveBack(gate.spent, at: end) }
        }
        schedule()
    }
}
