import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A client that adds messages with groups to a queue, and takes, hides and removes them. It sends one request at a
/// time, and repeats the request until a reply arrives.
struct QueueTaker {
    let cluster: ClusterID
    let truth: QueueTruth
    let client: ScenarioClient
    unowned let world: World

    /// Adds a few messages in one command. Each has a deduplication key, so that the command can safely be resent.
    func add(_ random: inout Randomness) throws(Violation) {
        let messages = (0..<random.number(1...3)).map { _ in
            let key = ByteBuffer(integer: random.bits())
            var body = key
            body.writeRepeatingByte(0x2e, count: random.pick([0, 300, 500]))
            return Queue.Submission(
                body, key: key, group: random.pick([nil, "a", "b", "c"]),
                delayMilliseconds: random.pick([0, 0, 0, 300]))
        }
        guard case .added(let results) = try send(.add(messages)) else {
            throw Violation(.client, "a queue adds nothing")
        }
        for (result, message) in zip(results, messages) {
            try truth.enqueued(result.id, message.body, group: message.group)
        }
    }

    /// Takes a few messages, and removes each, changes its time or leaves it hidden.
    func work(_ random: inout Randomness) throws(Violation) {
        let times: [UInt64] = [0, 200, 3_000]
        let milliseconds = random.pick(times)
        let take = Queue.Command.take(count: UInt32(random.number(1...4)), milliseconds: milliseconds)
        guard case .taken(let receipts, let time) = try send(take) else {
            throw Violation(.client, "a take has another reply")
        }
        try truth.took(receipts.map(\.id), at: time, for: .milliseconds(milliseconds))
        for receipt in receipts {
            switch random.number(0...3) {
            case 0:
                let milliseconds = random.pick(times)
                let isChanged =
                    try send(.hide([Queue.Hiding(receipt, milliseconds: milliseconds)])) == .outcomes([.done])
                truth.hid(receipt.id, until: isChanged ? time.advanced(by: .milliseconds(milliseconds)) : nil)
            case 1:
                truth.willDelete([receipt.id])
                _ = try send(.remove([Queue.Removal(id: receipt.id)]))
            default: break
            }
        }
    }

    /// Checks that a member has the body of every remaining message.
    func checkBodies(on host: Int) throws(Violation) {
        let ids = truth.remaining
        var asked: UInt64?
        var page: [Queue.Delivery] = []
        // A member that has restarted answers local queries before it has caught up.
        let applied = AppliedEntry(index: world.leader(of: cluster)?.server.applied ?? .zero)
        let isOver = world.advance(for: World.healLimit) {
            if let asked, client.answer(asked) != nil { return true }
            guard asked.map(client.isOver) ?? true else { return false }
            asked = world.servers(of: cluster).first { $0.host == host }.map {
                client.query($0.server.uid, on: host, .local, after: applied, Queue.Query.messages(ids).encode)
            }
            return false
        }
        // A result that cannot be decoded counts as one without messages.
        if isOver, case .messages(let found)? = try? asked.flatMap(client.answer).map(Queue.Answer.init(wholePiece:)) {
            page = found
        }
        guard page.map(\.id) == ids else {
            let reason = asked.flatMap(client.refusal).map { ": \($0)" } ?? ""
            throw Violation(.durability, "n\(host + 1) has the bodies of \(page.map(\.id)) instead of \(ids)\(reason)")
        }
        for message in page { try truth.enqueued(message.id, message.body) }
    }

    @discardableResult
    func send(_ command: Queue.Command) throws(Violation) -> Queue.Reply {
        let number = world.expect(nil, for: "a command of a queue", in: cluster, client) {
            client.submit(command, to: $0, on: $1)
        }
        // A reply that cannot be decoded counts as missing.
        guard let reply = try? number.flatMap(client.answer).map(Queue.Reply.init(wholePiece:)) else {
            throw Violation(.liveness, "a queue does not reply: \(world.state(of: cluster))")
        }
        return reply
    }
}
