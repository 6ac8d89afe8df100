import FlotillaMachine
import FlotillaWire

extension Queue {
    /// A client session that has subscribed to the queue.
    struct Consumer: SharedTreeElement {
        /// Numbers ascend in the order of subscription. A restore assigns new numbers.
        fileprivate(set) var number: UInt64 = 0
        var session: SessionID
        /// The maximum number of unacknowledged messages that the consumer may hold.
        var prefetch: UInt32
        /// The number of messages that the consumer processes concurrently, in order of delivery. Its other messages
        /// are only prefetched. If `nil`, all of its deliveries count towards the delivery limit.
        var working: UInt32?
        fileprivate(set) var heldCount = 0
        fileprivate(set) var heldBytes = 0

        var key: UInt64 { number }

        /// Returns whether the consumer's prefetch limits allow another message.
        fileprivate func hasCapacity(at version: MachineVersion) -> Bool {
            guard heldCount < prefetch, version < 4 || heldBytes < Settings.heldBytesMax else { return false }
            guard version >= 2, let working else { return true }
            // Even above the byte limit, allow one more message than the consumer processes concurrently. That waiting
            // message tells the client that there is more work, so that the client can increase its concurrency.
            return heldCount <= working || heldBytes < Settings.prefetchBytes
        }
    }

    /// The consumers of a queue, which receive messages round robin in the order of their subscription.
    struct Consumers: Sendable {
        private var tree = SharedTree<Consumer>()
        private var numbers = RankedSet<SessionID>()
        /// The numbers of the consumers that can accept another message under the rules of `version`.
        private var available = IDSet()
        private var version: MachineVersion = 0
        /// The next message is offered first to the first consumer whose number is at least this value. The value is 0
        /// if there is no such consumer.
        private var turn: UInt64 = 0
        private var lastNumber: UInt64 = 0

        var count: Int { tree.count }

        var all: [Consumer] {
            var all: [Consumer] = []
            tree.visit(from: nil) { consumer in
                all.append(consumer)
                return true
            }
            return all
        }

        /// The position in `all` of the consumer whose turn it is.
        var turnPosition: Int {
            get { tree.count(below: turn) }
            set { turn = newValue == 0 ? 0 : all[newValue].number }
        }

        /// The consumer that receives the next message.
        var next: Consumer? {
            available.isEmpty ? nil : (available.first(from: turn) ?? available.first).flatMap { tree[$0] }
        }

        subscript(session: SessionID) -> Consumer? {
            numbers.first(from: Ranked(session, 0)).flatMap { $0.rank == session ? tree[$0.id] : nil }
        }

        /// Selects the version whose prefetch limits apply.
        mutating func follow(_ version: MachineVersion) {
            guard version != self.version else { return }
            self.version = version
            for consumer in all { available.set(consumer.number, isMember: consumer.hasCapacity(at: version)) }
        }

        /// Adds a consumer, or changes its limits.
        mutating func subscribe(_ session: SessionID, prefetch: UInt32, working: UInt32?) {
            var consumer = self[session] ?? Consumer(session: session, prefetch: prefetch)
            if consumer.number == 0 {
                lastNumber += 1
                consumer.number = lastNumber
                numbers.set(Ranked(session, lastNumber), isMember: true)
            }
            (consumer.prefetch, consumer.working) = (prefetch, working)
            tree.put(consumer)
            available.set(consumer.number, isMember: consumer.hasCapacity(at: version))
        }

        mutating func remove(_ consumer: Consumer) {
            tree.remove(consumer.number)
            numbers.set(Ranked(consumer.session, consumer.number), isMember: false)
            available.set(consumer.number, isMember: false)
            setTurn(from: turn)
        }

        /// Records that `consumer`, which is `next`, has received a message.
        mutating func assign(bytes: Int, to consumer: Consumer) {
            charge(consumer, count: 1, bytes: bytes)
            setTurn(from: consumer.number + 1)
        }

        /// Changes the number and the size of the messages that a consumer holds.
        mutating func charge(_ consumer: Consumer, count: Int, bytes: Int) {
            var changed = consumer
            changed.heldCount += count
            changed.heldBytes += bytes
            tree.put(changed)
            let hasCapacity = changed.hasCapacity(at: version)
            if hasCapacity != consumer.hasCapacity(at: version) { available.set(changed.number, isMember: hasCapacity) }
        }

        private mutating func setTurn(from number: UInt64) {
            turn = number > lastNumber ? 0 : tree.first(from: number)?.number ?? 0
        }
    }
}
