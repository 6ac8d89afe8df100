import DequeModule
import FlotillaConsensus
import FlotillaWire

/// Queues a node's changes and name lookups for the catalogue. Batches are sent in order, one at a time, and each batch
/// is retried until the catalogue replies.
struct Registrar<Purpose> {
    /// Identifies the catalogue's leader and the connection to it. The outstanding batch is resent when any field
    /// changes.
    struct Target: Equatable {
        var catalogue: ClusterID
        var node: NodeID
        var term: Term
        /// The number of connections made to the leader's node so far, which changes on each reconnection.
        var connection: UInt64 = 0
    }

    /// A lookup of the clusters that have a given name.
    struct Question {
        var name: ClusterName
        var purpose: Purpose
        var deadline: Instant
    }

    struct Item {
        var change: CatalogueBatch.Change?
        /// An optional name lookup. If the lookup times out, the item's change is dropped too. A change without a
        /// lookup is retried until it is committed.
        var question: Question?
    }

    private struct Flight {
        var stamp: CatalogueBatch.Stamp
        var items: [Item]
        /// The indexes in `items` of the items whose names were sent for lookup.
        var asked: [Int]
        var deletionsEnd: UInt64
    }

    private(set) var target: Target?
    /// The sequence number of the first local deletion that the catalogue has not acknowledged.
    private(set) var nextDeletion: UInt64 = 0
    /// Incremented for each new catalogue, to which the node must resend all registrations and deletions.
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

    /// Returns how long no leader of the catalogue has been known, or zero if a leader is known.
    func timeWithoutLeader(at now: Instant) -> Duration { target == nil ? now - lastLed : .zero }

    /// Sets the catalogue leader to which batches are sent, and resumes sending if a rejected batch had paused it.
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

    /// Resets `timeWithoutLeader(at:)` to zero, so that lookups again wait the full time for a catalogue leader.
    mutating func expectLeader(at now: Instant) { lastLed = now }

    mutating func add(_ item: Item) { queue.append(item) }

    /// Queues the change for a deletion record that the node must discard before the catalogue has acknowledged it. The
    /// change is dropped if 10,000 items are queued, and the name must then be released with `cluster forget`.
    mutating func inherit(_ change: CatalogueBatch.Change) {
        if queue.count < 10_000 { queue.append(Item(change: change)) }
    }

    /// Returns whether a batch can be sent now: there is something to send, the leader is known, and no batch is
    /// outstanding.
    ///
    /// - Parameter deletionsEnd: the sequence number that the node's next deletion will get.
    func hasBatch(deletionsEnd: UInt64) -> Bool {
        (!queue.isEmpty || nextDeletion < deletionsEnd) && target != nil && flight == nil && !isPaused
    }

    /// Removes up to `count` items from the queue, and records them as the outstanding batch.
    ///
    /// - Parameter deletionsEnd: the caller adds the deletions with lower sequence numbers to the batch.
    mutating func beginBatch(of count: Int, deletionsEnd: UInt64) -> (stamp: CatalogueBatch.Stamp, items: [Item]) {
        let items = Array(queue.prefix(count))
        queue.removeFirst(items.count)
        let asked = items.indices.filter { items[$0].question != nil }
        flight = Flight(stamp: nextStamp(), items: items, asked: asked, deletionsEnd: deletionsEnd)
        return (stamp, items)
    }

    /// Handles the catalogue's reply to the outstanding batch, and returns each lookup with its result. If the
    /// catalogue rejected the batch, the batch is requeued and sending pauses.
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

    /// Removes and returns the lookups whose deadline has passed, or all lookups if no catalogue leader has been known
    /// for `timeout`.
    mutating func removeExpired(at now: Instant, timeout: Duration) -> [Question] {
        let isHopeless = timeWithoutLeader(at: now) >= timeout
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
