import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The deletions that a node remembers. Each has a record in the write-ahead log too.
///
/// - The end of a whole cluster is remembered until no other node has anything of the cluster, and longer while there
///   are few.
/// - A server that was deleted alone is remembered as long as its cluster, since its identity must not be used again.
/// - A cluster that was never formed has no end that other nodes could confirm. A node with a member of it may ask for
///   the others at any time, so it is remembered while there is room.
struct Tombstones {
    struct Limits {
        /// The most clusters that are remembered.
        var all: Int
        /// So many clusters are remembered in any case.
        var least: Int
        /// So long a cluster is remembered in any case.
        var time: Duration
    }

    private struct Record {
        let tombstone: Tombstone
        var stage: Stage
        var since: Instant
    }

    /// How far a deletion has got on the disk.
    enum Stage: Comparable {
        /// The write-ahead log has been given its record.
        case written
        /// The files are being removed early, because the record needs their disk space.
        case freeing
        /// The record is durable.
        case durable
        /// The server's files are removed.
        case clean
    }

    private let limits: Limits
    private var records: [ServerUID: Record] = [:]
    /// For each cluster that was deleted or never formed: the server whose record says so, and the cluster's number.
    private var gone: [ClusterID: (server: ServerUID, number: UInt64)] = [:]
    /// The other deleted servers of each cluster. The cluster may go on.
    private var single: [ClusterID: [ServerUID]] = [:]
    /// The members on other nodes that were left behind by one on this node.
    private(set) var leftBehind: [ClusterID: [Tombstone]] = [:]
    /// The clusters in `gone`, the oldest record first. Some may have left `gone` since, or got another number.
    private var order: Deque<ClusterID> = []
    /// The number of the first cluster in `order`. The others count up from it, and no number is used twice.
    private var firstNumber: UInt64 = 0
    /// Servers whose records the write-ahead log may drop.
    private var settled: [ServerUID] = []
    /// Servers without a record here whose files are not removed yet.
    private var leaving: Set<ServerUID> = []
    /// When the last cluster was deleted that had to be forgotten before all nodes knew, in nanoseconds since 1970.
    private(set) var droppedAt: UInt64 = 0
    /// The record in the write-ahead log that has this time.
    private var droppedRecord = ServerUID.none
    private var hasWarned = false

    init(_ limits: Limits) { self.limits = limits }

    /// How many deleted servers are remembered.
    var count: Int { records.count }
    /// How many clusters are remembered that were deleted or never formed.
    var endCount: Int { order.count }

    /// Whether a server was deleted here.
    func contains(_ server: ServerUID) -> Bool { records[server] != nil || leaving.contains(server) }

    /// Whether a record of a deletion stands for a server.
    func isServerRecord(_ record: ServerUID) -> Bool { record != droppedRecord }

    /// Whether a cluster was deleted, or never formed.
    func isGone(_ cluster: ClusterID) -> Bool { gone[cluster] != nil }

    /// The entry that ended a cluster.
    func end(of cluster: ClusterID) -> PeerMessage.DeletedCluster? {
        guard let tombstone = gone[cluster].flatMap({ records[$0.server]?.tombstone }), tombstone.index > .zero else {
            return nil
        }
        var end = PeerMessage.DeletedCluster(cluster: cluster, index: tombstone.index, term: tombstone.term)
        end.history = tombstone.history
        return end
    }

    /// Whether a server of a cluster was deleted here, and no entry is known that ended the cluster.
    func lacksEnd(of cluster: ClusterID) -> Bool {
        (gone[cluster] != nil || single[cluster] != nil) && end(of: cluster) == nil
    }

    /// Whether some record of a cluster is not durable yet, so that a restart could forget it.
    func mayForget(_ cluster: ClusterID) -> Bool {
        let servers = (gone[cluster].map { [$0.server] } ?? []) + (single[cluster] ?? [])
        return servers.contains { records[$0]?.stage ?? .durable < .durable }
    }

    // MARK: Adding

    mutating func add(_ tombstone: Tombstone, _ stage: Stage, at now: Instant) {
        let (uid, cluster) = (tombstone.uid, tombstone.clusterID)
        records[uid] = Record(tombstone: tombstone, stage: stage, since: now)
        if tombstone.isLeftBehind { leftBehind[cluster, default: []].append(tombstone) }
        // Earlier releases recorded servers that were deleted alone as if their cluster had never been formed.
        guard tombstone.index > .zero || tombstone.isOfCluster && gone[cluster] == nil else {
            single[cluster, default: []].append(uid)
            return
        }
        // A cluster that has gone on after an end may have ended again. After a start the last end can come first.
        // Of two records for one end, the record with the history counts.
        if let known = end(of: cluster),
            (known.term, known.history == nil ? 0 : 1) > (tombstone.term, tombstone.history == nil ? 0 : 1)
        {
            single[cluster, default: []].append(uid)
            return
        }
        // Under the number of an older record, other nodes may have been told of another end, or of none.
        let number = nextNumber
        if let older = gone.updateValue((uid, number), forKey: cluster) {
            single[cluster, default: []].append(older.server)
        }
        order.append(cluster)
    }

    /// A deletion has got further on the disk.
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

    /// The servers whose deletions are not durable yet. Each server is returned once.
    mutating func claimUnrecorded() -> [ServerUID] {
        let servers = records.filter { $0.value.stage == .written }.keys.sorted()
        for server in servers { reached(.freeing, server) }
        return servers
    }

    /// A cluster lives although its end is remembered here: its last member went on alone before it heard of that end.
    mutating func markAlive(_ cluster: ClusterID) {
        guard let older = gone.removeValue(forKey: cluster) else { return }
        single[cluster, default: []].append(older.server)
    }

    /// Removes the record of a member that was left behind, if the new one names another survivor.
    ///
    /// - Returns: whether there was one.
    mutating func removeLeftBehind(toReplaceBy new: Tombstone) -> Bool {
        guard let old = records[new.uid]?.tombstone, old.isLeftBehind, old != new else { return false }
        leftBehind[old.clusterID]?.removeAll { $0 == old }
        records[new.uid] = nil
        return true
    }

    // MARK: Telling other nodes

    /// The number that the next cluster gets.
    var nextNumber: UInt64 { firstNumber + UInt64(order.count) }

    /// The first cluster with this number or a higher one.
    func cluster(from number: UInt64) -> (number: UInt64, cluster: ClusterID)? {
        let place = number > firstNumber ? number - firstNumber : 0
        return place < UInt64(order.count) ? (firstNumber + place, order[Int(place)]) : nil
    }

    // MARK: Forgetting

    /// The clusters that the next `advance` forgets because there are too many, from a number on.
    func excess(from number: UInt64) -> some Sequence<ClusterID> {
        order.prefix(max(0, order.count - limits.all)).dropFirst(Int(clamping: number - min(number, firstNumber)))
    }

    /// Forgets clusters that all nodes have confirmed, and the oldest ones if there are too many.
    ///
    /// - Parameters:
    ///   - heard: every node has confirmed the ends with lower numbers.
    ///   - told: every node was at least told of the ends with lower numbers.
    ///   - isAwaited: whether some node was told of a cluster's end and has not confirmed it.
    /// - Returns: how long ago the last cluster was deleted that is forgotten although some node has not confirmed its
    ///   end; `nil` if there is none.
    mutating func advance(
        to now: Instant, heard: UInt64, told: UInt64, isAwaited: (ClusterID) -> Bool = { _ in true }
    ) -> Duration? {
        var dropped: Duration?
        // Each cluster is looked at once: those that stay in spite of their age go to the back.
        for _ in 0..<order.count {
            guard let first = order.first else { break }
            guard let (server, number) = gone[first], number == firstNumber, let record = records[server] else {
                removeFirst()
                continue
            }
            let hasEnd = record.tombstone.index > .zero
            // An unconfirmed end must not hold up the ends behind it, which may have been deleted or recovered in the
            // same moment.
            let isHeard = hasEnd && (firstNumber < heard || firstNumber < told && !isAwaited(first))
            if order.count > limits.all {
                if !isHeard { dropped = now - record.since }
                forget(first)
            } else if now - record.since < limits.time || order.count <= limits.least {
                return dropped
            } else if isHeard, record.stage == .clean {
                forget(first)
            } else if firstNumber < told || !hasEnd {
                // A node does not confirm this one, its files can't be removed, or it has no end. It moves to the back,
                // so that it holds up no others, and gets a new number, so that all nodes are told again.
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

    /// Raises `droppedAt`, and returns the record that the new one replaces; `nil` if the time is not later.
    mutating func noteDropped(at time: UInt64, record: ServerUID) -> ServerUID? {
        guard time > droppedAt else { return nil }
        defer { (droppedAt, droppedRecord) = (time, record) }
        return droppedRecord
    }

    /// Whether to warn that half of the limit is used. The next warning comes only after less than a quarter was.
    mutating func claimWarning() -> Bool {
        let isDue = endCount > limits.all / 2 && !hasWarned
        hasWarned = isDue || hasWarned && endCount >= limits.all / 4
        return isDue
    }

    private mutating func forget(_ cluster: ClusterID) {
        removeFirst()
        leftBehind[cluster] = nil
        let servers =
            (gone.removeValue(forKey: cluster).map { [$0.server] } ?? []) + (single.removeValue(forKey: cluster) ?? [])
        for server in servers {
            guard let record = records.removeValue(forKey: server) else { continue }
            // While its files are there, the log must say what they are, and no other server may get its identity.
            if record.stage == .clean { settled.append(server) } else { leaving.insert(server) }
        }
    }

    private mutating func removeFirst() {
        order.removeFirst()
        firstNumber += 1
    }

    /// Takes the servers whose records the write-ahead log may drop.
    mutating func drainSettled() -> [ServerUID] {
        defer { settled.removeAll() }
        return settled
    }
}
