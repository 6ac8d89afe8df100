import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The deletions of members and clusters that a node remembers. Each deletion also has a record in the write-ahead log.
///
/// - The deletion of a whole cluster is kept until all other nodes have acknowledged it, and longer while there are few
///   tombstones.
/// - The deletion of a single member is kept as long as its cluster, because the member ID must never be reused.
/// - An abandoned cluster start has no deletion entry that other nodes could acknowledge, and a node with a leftover
///   member may ask for the other members at any time. Its tombstone is therefore kept until `Limits.all` is exceeded.
struct Tombstones {
    struct Limits {
        /// The maximum number of deleted clusters that are remembered.
        var all: Int
        /// The number of deleted clusters that are remembered even after all nodes have acknowledged the deletions.
        var least: Int
        /// The minimum time for which a deleted cluster is remembered, unless the limit `all` is exceeded.
        var time: Duration
    }

    private struct Record {
        let tombstone: Tombstone
        var stage: Stage
        var since: Instant
    }

    /// The progress of a deletion on disk.
    enum Stage: Comparable {
        /// The deletion's record has been submitted to the write-ahead log, but is not durable yet.
        case written
        /// The member's files are being removed before the record is durable, because the write-ahead log needs their
        /// disk space.
        case freeing
        /// The deletion's record is durable in the write-ahead log.
        case durable
        /// The member's files have been removed.
        case clean
    }

    private let limits: Limits
    private var records: [ServerUID: Record] = [:]
    /// For each cluster that was deleted or whose start was abandoned: the key of its tombstone in `records`, and its
    /// sequence number.
    private var gone: [ClusterID: (server: ServerUID, number: UInt64)] = [:]
    /// For each cluster, the deleted members whose tombstones are not referenced by `gone`. The cluster itself may
    /// still exist.
    private var single: [ClusterID: [ServerUID]] = [:]
    /// For each cluster, the members on other nodes that were excluded when `server shrink` made the local member the
    /// only member.
    private(set) var excluded: [ClusterID: [Tombstone]] = [:]
    /// The clusters in `gone`, oldest first. An element is stale if its cluster has since been removed from `gone` or
    /// given a new sequence number.
    private var order: Deque<ClusterID> = []
    /// The sequence number of the first cluster in `order`. The following clusters are numbered consecutively, and
    /// numbers are never reused.
    private var firstNumber: UInt64 = 0
    /// The deleted members whose records the write-ahead log may now discard.
    private var settled: [ServerUID] = []
    /// The deleted members whose tombstones were discarded from `records` before their files were removed.
    private var leaving: Set<ServerUID> = []
    /// The deletion time of the latest cluster whose tombstone was discarded before all nodes had acknowledged it, in
    /// nanoseconds since 1970.
    private(set) var droppedAt: UInt64 = 0
    /// The UID of the write-ahead log record that stores `droppedAt`.
    private var droppedRecord = ServerUID.none
    private var hasWarned = false

    init(_ limits: Limits) { self.limits = limits }

    /// The number of tombstones in `records`.
    var count: Int { records.count }
    /// The number of remembered clusters that were deleted or whose start was abandoned.
    var endCount: Int { order.count }

    /// Returns whether the member `server` is known to have been deleted on this node.
    func contains(_ server: ServerUID) -> Bool { records[server] != nil || leaving.contains(server) }

    /// Returns whether a deletion record in the write-ahead log refers to a member, rather than storing `droppedAt`.
    func isServerRecord(_ record: ServerUID) -> Bool { record != droppedRecord }

    /// Returns whether `cluster` is known to be deleted, or its start is known to be abandoned.
    func isGone(_ cluster: ClusterID) -> Bool { gone[cluster] != nil }

    /// Returns the index and term of the entry that deleted `cluster`, or `nil` if no such entry is known.
    func end(of cluster: ClusterID) -> PeerMessage.DeletedCluster? {
        guard let tombstone = gone[cluster].flatMap({ records[$0.server]?.tombstone }), tombstone.index > .zero else {
            return nil
        }
        var end = PeerMessage.DeletedCluster(cluster: cluster, index: tombstone.index, term: tombstone.term)
        end.history = tombstone.history
        return end
    }

    /// Returns whether a member of `cluster` was deleted on this node, but no entry that deleted the whole cluster is
    /// known.
    func lacksEnd(of cluster: ClusterID) -> Bool {
        (gone[cluster] != nil || single[cluster] != nil) && end(of: cluster) == nil
    }

    /// Returns whether any tombstone of `cluster` is not durable yet, and so could be lost in a crash.
    func mayForget(_ cluster: ClusterID) -> Bool {
        let servers = (gone[cluster].map { [$0.server] } ?? []) + (single[cluster] ?? [])
        return servers.contains { records[$0]?.stage ?? .durable < .durable }
    }

    // MARK: Adding

    mutating func add(_ tombstone: Tombstone, _ stage: Stage, at now: Instant) {
        let (uid, cluster) = (tombstone.uid, tombstone.clusterID)
        records[uid] = Record(tombstone: tombstone, stage: stage, since: now)
        if tombstone.isExcluded { excluded[cluster, default: []].append(tombstone) }
        // If the cluster is already in `gone`, treat a tombstone without an index as the deletion of a single member.
        // Earlier releases recorded such deletions in the same way as abandoned starts.
        guard tombstone.index > .zero || tombstone.isOfCluster && gone[cluster] == nil else {
            single[cluster, default: []].append(uid)
            return
        }
        // Keep the deletion with the higher term. A cluster that survived one deletion may be deleted again, and
        // recovery can return the tombstones in any order. Within a term, prefer the tombstone that has a history ID.
        if let known = end(of: cluster),
            (known.term, known.history == nil ? 0 : 1) > (tombstone.term, tombstone.history == nil ? 0 : 1)
        {
            single[cluster, default: []].append(uid)
            return
        }
        // Assign a new sequence number, so that this deletion is sent even to nodes that have acknowledged an older
        // tombstone of the cluster.
        let number = nextNumber
        if let older = gone.updateValue((uid, number), forKey: cluster) {
            single[cluster, default: []].append(older.server)
        }
        order.append(cluster)
    }

    /// Records that the deletion of `server` has progressed to `stage`.
    mutating func reached(_ stage: Stage, _ server: ServerUID) {
        guard let known = records[server]?.stage else {
            if stage == .clean {
                leaving.remove(server)
                settled.append(server)
            }
            return
        }
        records[server]?.stage = max(known, stage)
    }

    /// Returns the members whose deletion records are not durable yet, and advances them to `.freeing` so that each
    /// member is returned only once.
    mutating func claimUnrecorded() -> [ServerUID] {
        let servers = records.filter { $0.value.stage == .written }.keys.sorted()
        for server in servers { reached(.freeing, server) }
        return servers
    }

    /// Stops treating `cluster` as deleted. Called when the cluster has survived its recorded deletion, because one
    /// member continued alone through `server shrink` before learning of the deletion.
    mutating func markAlive(_ cluster: ClusterID) {
        guard let older = gone.removeValue(forKey: cluster) else { return }
        single[cluster, default: []].append(older.server)
    }

    /// Removes the tombstone of a member that `server shrink` has excluded, if `new` records a different surviving
    /// member for it.
    ///
    /// - Returns: whether a tombstone was removed.
    mutating func removeExclusion(toReplaceBy new: Tombstone) -> Bool {
        guard let old = records[new.uid]?.tombstone, old.isExcluded, old != new else { return false }
        excluded[old.clusterID]?.removeAll { $0 == old }
        records[new.uid] = nil
        return true
    }

    // MARK: Telling other nodes

    /// The sequence number that the next deleted cluster will get.
    var nextNumber: UInt64 { firstNumber + UInt64(order.count) }

    /// Returns the first deleted cluster whose sequence number is at least `number`.
    func cluster(from number: UInt64) -> (number: UInt64, cluster: ClusterID)? {
        let place = number > firstNumber ? number - firstNumber : 0
        return place < UInt64(order.count) ? (firstNumber + place, order[Int(place)]) : nil
    }

    // MARK: Discarding tombstones

    /// Returns the deleted clusters whose tombstones the next call of `advance` will discard to stay within
    /// `limits.all`. Omits the clusters with a sequence number below `number`.
    func excess(from number: UInt64) -> some Sequence<ClusterID> {
        order.prefix(max(0, order.count - limits.all)).dropFirst(Int(clamping: number - min(number, firstNumber)))
    }

    /// Discards the tombstones of clusters whose deletion all nodes have acknowledged, and the oldest tombstones if the
    /// limit is exceeded.
    ///
    /// - Parameters:
    ///   - heard: every node has acknowledged the deletions with lower sequence numbers.
    ///   - told: the deletions with lower sequence numbers have been sent to every node.
    ///   - isAwaited: returns whether some node was sent a cluster's deletion and has not acknowledged it.
    /// - Returns: the age of the last deletion that was discarded without being acknowledged by all nodes, or `nil` if
    ///   there was none.
    mutating func advance(
        to now: Instant, heard: UInt64, told: UInt64, isAwaited: (ClusterID) -> Bool = { _ in true }
    ) -> Duration? {
        var dropped: Duration?
        // Bound the loop so that each cluster is examined once, because old tombstones that must be kept are moved to
        // the back of the queue.
        for _ in 0..<order.count {
            guard let first = order.first else { break }
            guard let (server, number) = gone[first], number == firstNumber, let record = records[server] else {
                removeFirst()
                continue
            }
            let hasEnd = record.tombstone.index > .zero
            // Not all nodes have acknowledged the deletions from sequence number `heard` on. Check each of these
            // deletions individually, so that one unacknowledged deletion does not keep the tombstones of later
            // deletions from being discarded.
            let isHeard = hasEnd && (firstNumber < heard || firstNumber < told && !isAwaited(first))
            if order.count > limits.all {
                if !isHeard { dropped = now - record.since }
                forget(first)
            } else if now - record.since < limits.time || order.count <= limits.least {
                return dropped
            } else if isHeard, record.stage == .clean {
                forget(first)
            } else if firstNumber < told || !hasEnd {
                // The tombstone must be kept: a node has not acknowledged the deletion, the member's files are not
                // removed yet, or the tombstone records an abandoned cluster creation. Move the tombstone to the back
                // of the queue, so that later tombstones can be discarded. Its new sequence number causes the deletion
                // to be resent to all nodes.
                records[server]?.since = now
                removeFirst()
                gone[first] = (server, nextNumber)
                order.append(first)
            } else {
                return dropped
            }
        }
        return dropped
    }

    /// Advances `droppedAt` to `time`, and returns the UID of the write-ahead log record that `record` supersedes.
    /// Returns `nil` if `time` is not later than `droppedAt`.
    mutating func noteDropped(at time: UInt64, record: ServerUID) -> ServerUID? {
        guard time > droppedAt else { return nil }
        defer { (droppedAt, droppedRecord) = (time, record) }
        return droppedRecord
    }

    /// Returns `true` once when the number of remembered clusters exceeds half of the limit. The warning is rearmed
    /// when the number falls below a quarter of the limit.
    mutating func claimWarning() -> Bool {
        let isDue = endCount > limits.all / 2 && !hasWarned
        hasWarned = isDue || hasWarned && endCount >= limits.all / 4
        return isDue
    }

    private mutating func forget(_ cluster: ClusterID) {
        removeFirst()
        excluded[cluster] = nil
        let servers =
            (gone.removeValue(forKey: cluster).map { [$0.server] } ?? []) + (single.removeValue(forKey: cluster) ?? [])
        for server in servers {
            guard let record = records.removeValue(forKey: server) else { continue }
            // Until the member's files are removed, keep its record in the write-ahead log, so that recovery recognizes
            // the files and the member ID is not reused.
            if record.stage == .clean { settled.append(server) } else { leaving.insert(server) }
        }
    }

    private mutating func removeFirst() {
        order.removeFirst()
        firstNumber += 1
    }

    /// Returns and clears the list of members whose deletion records the write-ahead log may discard.
    mutating func drainSettled() -> [ServerUID] {
        defer { settled.removeAll() }
        return settled
    }
}
