import FlotillaConsensus
import FlotillaWire
import Testing

// Operations with which tests control the simulated cluster's network, crashes and clock.
extension Fleet {
    // MARK: Network

    /// Whether two members are running and can reach each other.
    func isConnected(_ one: Int, _ other: Int) -> Bool {
        servers[one] != nil && servers[other] != nil && !cuts.contains([min(one, other), max(one, other)])
    }

    /// Delivers a message and flushes the receiver, unless the receiver is unreachable or `loses` drops the message.
    func deliver(_ envelope: Envelope) {
        guard isConnected(envelope.from, envelope.to), !loses(envelope) else { return }
        if case .appendEntries(let message) = envelope.message {
            let event = Event.appendEntries(
                message, from: Fleet.uid(envelope.from), terms: envelope.entries.runs(after: message.previousIndex),
                configurations: envelope.entries.configurations(after: message.previousIndex),
                end: envelope.entries.end(after: message.previousIndex))
            step(envelope.to, event, entries: envelope.entries)
        } else {
            step(envelope.to, .message(envelope.message, from: Fleet.uid(envelope.from)))
        }
        flush(envelope.to)
    }

    /// Delivers the messages that are currently in flight, but not the messages that are sent in response.
    func deliverRound() {
        let round = network
        network = []
        for envelope in round { deliver(envelope) }
        for number in members { flush(number) }
    }

    /// Delivers messages until none are in flight.
    ///
    /// - Returns: The number of delivery rounds.
    @discardableResult
    func settle() -> Int {
        var rounds = 0
        for number in members { flush(number) }
        while !network.isEmpty {
            rounds += 1
            #expect(rounds < 1_000, "messages without end")
            if rounds >= 1_000 { return rounds }
            deliverRound()
        }
        return rounds
    }

    /// Drops the messages in flight for which `isLost` returns `true`. By default, drops all messages.
    func lose(_ isLost: (Envelope) -> Bool = { _ in true }) { network.removeAll(where: isLost) }

    /// Removes and returns the matching messages in flight, so that a test can delay or drop those messages.
    func removeMessages(_ matches: (Envelope) -> Bool) -> [Envelope] {
        let taken = network.filter(matches)
        network.removeAll(where: matches)
        return taken
    }

    /// Reports `peerUp` in both directions between a member and every member that it can reach.
    func connect(_ number: Int) {
        for other in members where other != number && isConnected(number, other) {
            step(number, .peerUp(Fleet.uid(other)))
            step(other, .peerUp(Fleet.uid(number)))
        }
    }

    /// Partitions a member from `others`, and reports `peerDown` on both sides.
    func cut(_ number: Int, from others: [Int]) {
        for other in others where other != number {
            cuts.insert([min(number, other), max(number, other)])
            step(number, .peerDown(Fleet.uid(other)))
            step(other, .peerDown(Fleet.uid(number)))
        }
    }

    func isolate(_ number: Int) { cut(number, from: members) }

    /// Removes all network partitions, and reports `peerUp` on both sides.
    func heal() {
        let healed = cuts.sorted { $0.lexicographicallyPrecedes($1) }
        cuts = []
        for pair in healed where isConnected(pair[0], pair[1]) {
            step(pair[0], .peerUp(Fleet.uid(pair[1])))
            step(pair[1], .peerUp(Fleet.uid(pair[0])))
        }
    }

    // MARK: Crashes

    /// Crashes a member, discarding its writes that are not durable.
    func crash(_ number: Int) {
        servers[number] = nil
        checker.forget(number)
        logs[number]?.crash()
        for other in members where other != number { step(other, .peerDown(Fleet.uid(number))) }
    }

    func restart(_ number: Int) {
        start(number)
        connect(number)
    }

    // MARK: Time

    /// Advances the clock by `duration`, and ticks each member when its deadline is reached.
    func advance(by duration: Duration) {
        let end = now + duration
        while let next = nextDeadline, next.deadline <= end {
            now = max(now, next.deadline)
            step(next.number, .tick)
            flush(next.number)
        }
        now = end
    }

    /// The earliest deadline of any member, and that member's number.
    var nextDeadline: (number: Int, deadline: Instant)? {
        var first: (number: Int, deadline: Instant)?
        for number in members {
            guard let deadline = servers[number]?.deadline else { continue }
            if first.map({ deadline < $0.deadline }) ?? true { first = (number, deadline) }
        }
        return first
    }

    /// Advances the clock to a member's deadline, and ticks only that member.
    func fire(_ number: Int) {
        guard let deadline = servers[number]?.deadline else {
            Issue.record("server \(number) waits for nothing")
            return
        }
        now = max(now, deadline)
        step(number, .tick)
        flush(number)
    }

    // MARK: Shortcuts

    /// Triggers an election on a member, delivers all resulting messages, and expects the member to become leader.
    func elect(_ number: Int) {
        step(number, .triggerElection)
        settle()
        #expect(servers[number]?.role == .leader, "server \(number) was not elected")
    }

    /// Triggers up to five elections on a member until it becomes leader. Several attempts may be needed if its term is
    /// out of date.
    func campaign(_ number: Int) {
        for _ in 0..<5 where servers[number]?.role != .leader {
            step(number, .triggerElection)
            settle()
        }
        #expect(servers[number]?.role == .leader, "server \(number) was not elected")
    }

    /// Returns the messages that a member has sent, starting at `position` in `sent`.
    func sentSince(_ position: Int, from number: Int) -> [ConsensusMessage] {
        sent[position...].filter { $0.from == number }.map(\.message)
    }
}

extension ConsensusMessage {
    var isAppendEntries: Bool { if case .appendEntries = self { true } else { false } }
    var isAppendReply: Bool { if case .appendReply = self { true } else { false } }
    var isVoteRequest: Bool { if case .voteRequest = self { true } else { false } }
    var isVoteReply: Bool { if case .voteReply = self { true } else { false } }
    var isReadRound: Bool { if case .readRound = self { true } else { false } }
    var isReadRoundReply: Bool { if case .readRoundReply = self { true } else { false } }
    var isCommitNotice: Bool { if case .commitNotice = self { true } else { false } }
}
