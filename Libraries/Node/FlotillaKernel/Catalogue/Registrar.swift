import DequeModule
import FlotillaConsensus
import FlotillaWire

/// Sends a node's changes and questions to the catalogue: one batch at a time, in order, and again until it is answered.
struct Registrar<Purpose> {
    /// The leader of the catalogue. A batch is sent again when any of this changes.
    struct Target: Equatable {
        var catalogue: ClusterID
        var node: NodeID
        var term: Term
        /// Counts the connections to the node.
        var connection: UInt64 = 0
    }

    /// Asks which clusters have a name.
    struct Question {
        var name: ClusterName
        var purpose: Purpose
        var deadline: Instant
    }

    struct Item {
        var change: CatalogueBatch.Change?
        /// A change with a question is dropped when that expires. Any other is kept until it is committed.
        var question: Question?
    }

    private struct Flight {
        var stamp: CatalogueBatch.Stamp
        var items: [Item]
        /// The positions of the items whose names were sent.
        var asked: [Int]
        var deletionsEnd: UInt64
    }

    private(set) var target: Target?
    /// The catalogue knows this node's deletions with lower numbers.
    private(set) var nextDeletion: UInt64 = 0
    /// Rises with each new catalogue, which must be told everything again.
    private(set) var epoch = 1
    private var catalogue: ClusterID?
    private var lastLed: Instant
    private var stamp: CatalogueBatch.Stamp
    private var queue = Deque<Item>()
    private var flight: Flight?
    private var isPaused = false

    init(incarnation: Incarnation, now: Instant) {
        stamp = CatalogueBatch.Stamp(incarnation: incarnation.rawValue, number: 0)
        lastLed = now
    }

    mutating func nextStamp() -> CatalogueBatch.Stamp {
        stamp.number += 1
        return stamp
    }

    /// How long no leader has been known.
    func timeWithoutLeader(at now: Instant) -> Duration { target == nil ? now - lastLed : .zero }

    /// Takes the current leader, and ends the pause after a refusal.
    mutating func aim(at next: Target?, now: Instant) {
        isPaused = false
        if target != nil { lastLed = now }
        guard next != target else { return }
        requeueBatch()
        target = next
        guard let next, next.catalogue != catalogue else { return }
        catalogue = next.catalogue
        nextDeletion = 0
        epoch += 1
    }

    /// Lets questions wait anew for a leader.
    mutating func expectLeader(at now: Instant) { lastLed = now }

    mutating func add(_ item: Item) { queue.append(item) }

    /// Takes over the change of a deletion that the node has to forget. At most 10,000 wait; `cluster forget` frees the
    /// names of further ones.
    mutating func inherit(_ change: CatalogueBatch.Change) {
        if queue.count < 10_000 { queue.append(Item(change: change)) }
    }

    /// - Parameter deletionsEnd: the number that the node's next deletion gets.
    func hasBatch(deletionsEnd: UInt64) -> Bool {
        (!queue.isEmpty || nextDeletion < deletionsEnd) && target != nil && flight == nil && !isPaused
    }

    /// Takes the next items.
    ///
    /// - Parameter deletionsEnd: the caller adds the deletions before this number to the batch.
    mutating func beginBatch(of count: Int, deletionsEnd: UInt64) -> (stamp: CatalogueBatch.Stamp, items: [Item]) {
        let items = Array(queue.prefix(count))
        queue.removeFirst(items.count)
        let asked = items.indices.filter { items[$0].question != nil }
        flight = Flight(stamp: nextStamp(), items: items, asked: asked, deletionsEnd: deletionsEnd)
        return (stamp, items)
    }

    /// Takes the catalogue's reply, and returns the questions that it answers.
    mutating func receive(_ rows: [[ClusterID]]?, for stamp: CatalogueBatch.Stamp) -> [(Question, [ClusterID])] {
        guard let sent = flight, sent.stamp == stamp else { return [] }
        guard let rows, rows.count == sent.asked.count else {
            requeueBatch()
            isPaused = true
            return []
        }
        flight = nil
        nextDeletion = sent.deletionsEnd
        return zip(sent.asked, rows).compactMap { position, row in sent.items[position].question.map { ($0, row) } }
    }

    /// Takes the questions whose time is over; all of them if no leader has been known for `patience`.
    mutating func removeExpired(at now: Instant, patience: Duration) -> [Question] {
        let isHopeless = timeWithoutLeader(at: now) >= patience
        func isOver(_ item: Item) -> Bool { item.question.map { isHopeless || $0.deadline <= now } ?? false }
        let sent = flight?.items ?? []
        let expired = (sent.filter(isOver) + queue.filter(isOver)).compactMap(\.question)
        guard !expired.isEmpty else { return [] }
        flight?.items = sent.map { isOver($0) ? Item() : $0 }
        queue.removeAll(where: isOver)
        return expired
    }

    private mutating func requeueBatch() {
        queue.prepend(contentsOf: flight.take()?.items.filter { $0.change != nil || $0.question != nil } ?? [])
    }
}
