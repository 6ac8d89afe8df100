import DequeModule
import FlotillaWire
import NIOCore

/// The simulated network, which provides ordered, TCP-like connections between hosts and injects faults into them.
///
/// Data arrives in order unless the connection is closed. A blocked direction holds the data in flight until the
/// direction is unblocked, as retransmission would. Neither end is notified of a block.
package final class SimulatedNetwork {
    /// How the network behaves apart from planned faults.
    package struct Settings: Equatable, Sendable {
        /// The range of a packet's one-way latency, in nanoseconds.
        package var latency: ClosedRange<UInt64> = 50_000...500_000
        /// How many packets in a thousand are lost on the way and sent again.
        package var retransmissionsPerMille = 0
        /// How long it takes until a lost packet is sent again.
        package var retransmissionDelay: ClosedRange<UInt64> = 200_000_000...400_000_000
        /// How many packets in a thousand arrive in two parts.
        package var splitsPerMille = 50
        /// The total buffer capacity, in bytes, of the sockets and proxies in one direction of a connection.
        package var bufferBytes = 128 << 10
        package var chaos = FrameChaos()

        /// Creates the default settings, in which no packet or message is lost.
        package init() {}
    }

    /// Accepts a connection and returns the owner of the new end; `nil` refuses the connection.
    package typealias Listener = (ConnectionEnd) -> (any Party)?

    struct Direction: Hashable {
        var from: Int
        var to: Int
    }

    let scheduler: Scheduler
    var random: Randomness
    private var chaosRandom: Randomness
    private var lateRandom: Randomness
    package var settings: Settings
    var listeners: [Int: Listener] = [:]
    /// Hosts without power. They receive nothing and send nothing.
    var darkHosts: Set<Int> = []
    /// For each direction between two hosts, the number of active faults that block it.
    var blocked: [Direction: Int] = [:]
    var extraLatency: [Direction: UInt64] = [:]
    /// The maximum extra delay in each direction. The delay is drawn for each packet.
    var lateness: [Direction: UInt64] = [:]
    /// The bandwidth limit of each direction that has one.
    private var bandwidths: [Direction: Bandwidth] = [:]
    private var sentBytes: [Direction: Int] = [:]
    /// The ends of all connections, in order of creation.
    var ends: [ConnectionEnd] = []
    private var connectionNumber: UInt64 = 0
    package internal(set) var counts = NetworkCounts()
    /// Called with all data that one host sends to another, at the time of sending.
    package var monitor: (_ bytes: ByteBuffer, _ from: Int, _ to: Int) -> Void = { _, _, _ in }

    package init(scheduler: Scheduler, seed: UInt64, settings: Settings) {
        self.scheduler = scheduler
        self.settings = settings
        random = .of("network", seed: seed)
        chaosRandom = .of("chaos", seed: seed)
        lateRandom = .of("late links", seed: seed)
    }

    /// Sets the closure that accepts connections to a host. If `listener` is `nil`, the host refuses connections.
    package func listen(_ host: Int, _ listener: Listener?) { listeners[host] = listener }

    // MARK: Connecting

    /// The timeout of a connection attempt, in nanoseconds.
    static let timeout: UInt64 = 2_000_000_000

    /// Connects one host to another. Calls `done` with the dialler's end, or with `nil` on failure.
    package func dial(
        from: Int, to: Int, as party: any Party, done: @escaping (ConnectionEnd?) -> Void
    ) {
        let there = latency(from: from, to: to)
        scheduler.after(there) { [self] in
            guard !isCut(from, to), !isCut(to, from), !darkHosts.contains(to) else {
                return scheduler.after(Self.timeout - min(Self.timeout, there)) { done(nil) }
            }
            let back = latency(from: to, to: from)
            connectionNumber += 1
            guard let listener = listeners[to] else { return scheduler.after(back) { done(nil) } }
            let near = ConnectionEnd(host: from, number: connectionNumber, isDialler: true, party: party)
            let far = ConnectionEnd(host: to, number: connectionNumber, isDialler: false, party: party)
            near.other = far
            far.other = near
            guard let holder = listener(far) else { return scheduler.after(back) { done(nil) } }
            far.party = holder
            ends.append(near)
            ends.append(far)
            counts.connections += 1
            scheduler.after(back) {
                // If the dialling process or client has terminated in the meantime, reset the connection so that the
                // far end notices.
                if party.isGone, near.isOpen { self.abort(near, reason: "connection reset by peer") }
                done(near.isOpen ? near : nil)
            }
        }
    }

    private func latency(from: Int, to: Int) -> UInt64 {
        let direction = Direction(from: from, to: to)
        let late = lateness[direction].map { lateRandom.time(0...$0) } ?? 0
        return random.time(settings.latency) + (extraLatency[direction] ?? 0) + late
    }

    // MARK: Sending

    /// Limits the bandwidth from one host to another.
    package func limit(from: Int, to: Int, bytesPerSecond: Int) {
        bandwidths[Direction(from: from, to: to)] = Bandwidth(bytesPerSecond: bytesPerSecond)
    }

    /// Returns the number of bytes that one host has sent to another since the bandwidth between them was limited.
    package func bytesSent(from: Int, to: Int) -> Int { sentBytes[Direction(from: from, to: to)] ?? 0 }

    /// Returns the number of bytes sent from `end` that do not fit into the connection's buffers yet.
    func backlog(of end: ConnectionEnd) -> Int { max(0, (end.other?.arrivingBytes ?? 0) - settings.bufferBytes) }

    /// Sends bytes from one end of a connection to the other. `bytes` must consist of complete frames.
    package func send(_ bytes: ByteBuffer, from end: ConnectionEnd) {
        guard end.isOpen, let other = end.other, bytes.readableBytes > 0 else { return }
        monitor(bytes, end.host, other.host)
        counts.bytes += UInt64(bytes.readableBytes)
        guard end.host < Self.clientsStart, other.host < Self.clientsStart, !settings.chaos.isCalm,
            settings.chaos.sender.map({ $0 == end.host }) ?? true
        else {
            return enqueue(bytes, to: other)
        }
        var rest = bytes
        var calm = ByteBuffer()
        while let frame = FrameChaos.nextFrame(of: &rest) {
            if FrameChaos.concerns(frame.type), disturb(frame.bytes, to: other) { continue }
            calm.writeImmutableBuffer(frame.bytes)
        }
        if calm.readableBytes > 0 { enqueue(calm, to: other) }
    }

    /// The lowest host number of a client. Nodes have lower host numbers.
    package static let clientsStart = 100

    /// Decides at random whether a message is lost, duplicated or delayed.
    ///
    /// - Returns: `true` if the message was lost or delayed, in which case the caller must not send it.
    private func disturb(_ frame: ByteBuffer, to end: ConnectionEnd) -> Bool {
        let chaos = settings.chaos
        if chaosRandom.chance(perMille: chaos.lossPerMille) {
            counts.lostMessages += 1
            return true
        }
        let late = chaosRandom.time(chaos.lateness)
        if chaosRandom.chance(perMille: chaos.repeatPerMille) {
            counts.repeatedMessages += 1
            scheduler.after(late) { [self] in if end.isOpen { enqueue(frame, to: end) } }
        }
        guard chaosRandom.chance(perMille: chaos.latePerMille) else { return false }
        counts.lateMessages += 1
        scheduler.after(late) { [self] in if end.isOpen { enqueue(frame, to: end) } }
        return true
    }

    private func enqueue(_ bytes: ByteBuffer, to end: ConnectionEnd) {
        guard let from = end.other?.host else { return }
        var time = scheduler.now + latency(from: from, to: end.host)
        if random.chance(perMille: settings.retransmissionsPerMille) {
            counts.retransmissions += 1
            time += random.time(settings.retransmissionDelay)
        }
        let direction = Direction(from: from, to: end.host)
        if !bandwidths.isEmpty, let packets = bandwidths[direction]?.packets(of: bytes, at: scheduler.now) {
            sentBytes[direction, default: 0] += bytes.readableBytes
            for packet in packets { plan(.bytes(packet.bytes), at: time + packet.wait, to: end) }
            return
        }
        guard bytes.readableBytes > 1, random.chance(perMille: settings.splitsPerMille) else {
            return plan(.bytes(bytes), at: time, to: end)
        }
        counts.splits += 1
        var rest = bytes
        let cut = random.number(1...(bytes.readableBytes - 1))
        if let head = rest.readSlice(length: cut) { plan(.bytes(head), at: time, to: end) }
        plan(.bytes(rest), at: time + random.time(settings.latency), to: end)
    }

    private func plan(_ cargo: ConnectionEnd.Cargo, at time: UInt64, to end: ConnectionEnd) {
        end.lastArrival = max(end.lastArrival, time)
        if case .bytes(let bytes) = cargo { end.arrivingBytes += bytes.readableBytes }
        end.arriving.append((end.lastArrival, cargo))
        planArrival(at: end)
    }

    func planArrival(at end: ConnectionEnd) {
        guard !end.isPlanned, let first = end.arriving.first else { return }
        end.isPlanned = true
        scheduler.at(first.time) { [self] in
            end.isPlanned = false
            arrive(at: end)
        }
    }

    private func arrive(at end: ConnectionEnd) {
        guard let other = end.other, !end.arriving.isEmpty else { return }
        // Leave the data queued while the direction is blocked or the host is off. `unblock` and `powerReturned`
        // reschedule the delivery.
        if isCut(other.host, end.host) { return }
        if darkHosts.contains(end.host) { return }
        let cargo = end.arriving.removeFirst().cargo
        guard end.isOpen else {
            end.arriving.removeAll()
            // This end is closed, so the sender gets a reset, as in TCP.
            if case .bytes = cargo { abort(end, reason: "connection reset by peer") }
            return
        }
        switch cargo {
        case .bytes(let bytes):
            let wasFull = backlog(of: other) > 0
            end.arrivingBytes -= bytes.readableBytes
            end.party?.received(bytes, on: end)
            if wasFull { other.party?.socketDrained(other) }
        case .end(let reason): shut(end, reason: reason)
        }
        planArrival(at: end)
    }

    // MARK: Closing

    /// Closes one end of a connection. The other end receives all data that was already sent before it is notified of
    /// the close.
    package func close(_ end: ConnectionEnd) {
        guard end.isOpen else { return }
        end.isOpen = false
        end.party = nil
        end.arriving.removeAll()
        if let other = end.other, other.isOpen {
            plan(
                .end(reason: "closed by the other side"), at: scheduler.now + latency(from: end.host, to: other.host),
                to: other)
        }
        forgetDeadEnds()
    }

    /// Resets a connection, as the operating system does when a process dies. Data that was already sent from `end`
    /// arrives before the reset.
    func abort(_ end: ConnectionEnd, reason: String) {
        end.isOpen = false
        end.party = nil
        end.arriving.removeAll()
        guard let other = end.other, other.isOpen else { return }
        plan(.end(reason: reason), at: scheduler.now + latency(from: end.host, to: other.host), to: other)
    }

    func shut(_ end: ConnectionEnd, reason: String) {
        guard end.isOpen else { return }
        end.isOpen = false
        end.arriving.removeAll()
        let party = end.party
        end.party = nil
        counts.closed += 1
        party?.closed(end, reason: reason)
        forgetDeadEnds()
    }

    func forgetDeadEnds() {
        guard ends.count > 256 else { return }
        let dead = ends.filter { !$0.isOpen && !($0.other?.isOpen ?? false) }
        ends.removeAll { !$0.isOpen && !($0.other?.isOpen ?? false) }
        for end in dead { end.other = nil }
    }

    /// Discards all connections and listeners to break reference cycles. Called at the end of a simulation.
    package func forgetAll() {
        for end in ends {
            end.other = nil
            end.party = nil
        }
        ends.removeAll()
        listeners.removeAll()
        monitor = { _, _, _ in }
    }
}
