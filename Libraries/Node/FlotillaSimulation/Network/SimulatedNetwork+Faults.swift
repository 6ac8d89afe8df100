import NIOCore

/// The faults that can be injected into the simulated network.
extension SimulatedNetwork {
    /// Resets the connections of a process that has exited, as its operating system would.
    package func processEnded(_ host: Int) {
        listeners[host] = nil
        for end in ends where end.host == host && end.isOpen { abort(end, reason: "connection reset by peer") }
        forgetDeadEnds()
    }

    /// Drops the connections of a host that loses power, without notifying the other ends.
    package func powerLost(_ host: Int) {
        listeners[host] = nil
        darkHosts.insert(host)
        for end in ends where end.host == host && end.isOpen {
            end.isOpen = false
            end.party = nil
            end.arriving.removeAll()
        }
    }

    /// Records that a host has power again, and delivers the traffic that was held back while the host was off.
    package func powerReturned(_ host: Int) {
        darkHosts.remove(host)
        for end in ends where end.host == host { planArrival(at: end) }
    }

    /// Blocks all traffic from one host to another. Each call needs its own `unblock`.
    package func block(from: Int, to: Int) { blocked[Direction(from: from, to: to), default: 0] += 1 }

    /// Undoes one call of `block`. Traffic resumes when no block remains.
    package func unblock(from: Int, to: Int) {
        let direction = Direction(from: from, to: to)
        let count = (blocked[direction] ?? 1) - 1
        blocked[direction] = count > 0 ? count : nil
        guard count <= 0 else { return }
        let delay = random.time(0...settings.retransmissionDelay.lowerBound)
        for end in ends where end.host == to && end.other?.host == from {
            scheduler.after(delay) { [self] in planArrival(at: end) }
        }
    }

    /// Adds a fixed delay to all traffic from one host to another. A delay of 0 removes the fault.
    package func slow(from: Int, to: Int, by nanoseconds: UInt64) {
        extraLatency[Direction(from: from, to: to)] = nanoseconds == 0 ? nil : nanoseconds
    }

    /// Adds a random delay of up to `nanoseconds` to each packet from one host to another. Packets stay in order. A
    /// limit of 0 removes the fault.
    package func delay(from: Int, to: Int, upTo nanoseconds: UInt64) {
        lateness[Direction(from: from, to: to)] = nanoseconds == 0 ? nil : nanoseconds
    }

    /// Resets all connections between two hosts immediately. Data in flight may be delivered in part.
    package func reset(_ left: Int, _ right: Int) {
        let concerned = ends.filter { $0.isOpen && $0.host == left && $0.other?.host == right }
        for end in concerned {
            guard let other = end.other else { continue }
            counts.resets += 1
            deliverPart(to: end)
            deliverPart(to: other)
            shut(end, reason: "connection reset")
            shut(other, reason: "connection reset")
        }
    }

    /// Delivers a random prefix, possibly empty, of the next packet in flight.
    private func deliverPart(to end: ConnectionEnd) {
        guard case .bytes(var bytes)? = end.arriving.first?.cargo, end.isOpen, bytes.readableBytes > 1 else { return }
        end.arriving.removeAll()
        let length = random.number(0...(bytes.readableBytes - 1))
        if length > 0, let part = bytes.readSlice(length: length) { end.party?.received(part, on: end) }
    }

    /// Returns whether traffic from one host to another is blocked.
    package func isCut(_ from: Int, _ to: Int) -> Bool { blocked[Direction(from: from, to: to)] != nil }
}
