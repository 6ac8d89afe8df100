import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// The members on a node, and the transitions of their life cycle:
///
/// ```text
/// running <--> stopped
///    |           |
///    +-----+-----+--> removed
///          v            ^
///         lost ---------+
/// ```
///
/// A member is in exactly one of these states. Running and stopped members occupy a numbered slot, and iteration yields
/// both in slot order. A lookup without a label finds only running members. Other lookups name the states that they
/// accept.
///
/// The type is a class, because the compiler would copy a struct for each lookup.
package final class ServerTable: Sequence {
    /// The members that are in one state. A catalogue member or a staged member can't be found by its name.
    private struct Index {
        private(set) var byUID: [ServerUID: HostedServer] = [:]
        private(set) var byCluster: [ClusterID: HostedServer] = [:]
        private(set) var byName: [ClusterName: HostedServer] = [:]

        mutating func insert(_ server: HostedServer) {
            byUID[server.uid] = server
            byCluster[server.clusterID] = server
            if !server.isCatalogue, !server.isHidden { byName[server.creation.clusterName] = server }
        }

        mutating func remove(_ server: HostedServer) {
            precondition(byUID[server.uid] === server, "\(server.creation.id) is not in its table")
            byUID[server.uid] = nil
            byCluster[server.clusterID] = nil
            if byName[server.creation.clusterName] === server { byName[server.creation.clusterName] = nil }
        }
    }

    private var slots: [HostedServer?] = []
    private var freeSlots: [Int] = []
    private var runningIndex = Index()
    /// A cache of slots by UID. The cache avoids most lookups in `runningIndex`, which hashes slowly and is seldom in the
    /// CPU cache.
    private(set) var guesses = SlotGuesses()
    /// The running catalogue members. These members are excluded from `runningCount`.
    package private(set) var catalogues: [HostedServer] = []
    /// The placeholders of stopped members. A stopped member is invisible to clients and other nodes, but keeps its
    /// entries and files, and its entries are still flushed from the write-ahead log to segments.
    private var stoppedIndex = Index()
    /// The quarantined members: their data is unusable, or a shrink has excluded them. These members do not participate
    /// in their clusters.
    private var lostByUID: [ServerUID: LostServer] = [:]
    /// The members that a shrink has excluded, but that cannot be quarantined until a job has finished writing their
    /// segments. Each value is the node that reported the exclusion.
    package private(set) var awaitingQuarantine: [ServerUID: NodeName] = [:]

    // MARK: Slots

    /// The number of slots, including free slots. The number never decreases.
    var slotCount: Int { slots.count }
    /// The slot that the next inserted member must use.
    var nextSlot: Int { freeSlots.last ?? slots.count }

    subscript(slot slot: Int) -> HostedServer? { slots[slot] }

    /// Returns the address range of a slot, for prefetching.
    func memory(ofSlot slot: Int) -> MemoryRange {
        slots.withUnsafeBufferPointer { MemoryRange($0.baseAddress.map { $0 + slot }, bytes: 1) }
    }

    package func makeIterator() -> some IteratorProtocol<HostedServer> { slots.lazy.compactMap { $0 }.makeIterator() }

    // MARK: Running members

    package var runningCount: Int { runningIndex.byUID.count - catalogues.count }
    package var runningNames: [ClusterName] { runningIndex.byName.keys.sorted() }

    package subscript(uid: ServerUID) -> HostedServer? {
        let guess = guesses[uid]
        // `isPlain` implies that the member is running, so the fast path cannot return a stopped member.
        if guess < slots.count, let server = slots[guess], server.uid == uid, server.isPlain { return server }
        guard let server = runningIndex.byUID[uid] else { return nil }
        guesses.note(uid, slot: server.slot, of: slots.count)
        return server
    }

    /// The running member to which a Raft message is addressed.
    subscript(address: ConsensusAddress) -> HostedServer? {
        self[address.target].flatMap { $0.clusterID == address.cluster ? $0 : nil }
    }

    package subscript(cluster: ClusterID) -> HostedServer? { runningIndex.byCluster[cluster] }
    package subscript(name: ClusterName) -> HostedServer? { runningIndex.byName[name] }

    // MARK: Stopped members

    /// The placeholders of the stopped members, in the order of their UIDs.
    package var stopped: [HostedServer] { stoppedIndex.byUID.values.sorted { $0.uid < $1.uid } }

    package subscript(stopped uid: ServerUID) -> HostedServer? { stoppedIndex.byUID[uid] }
    package subscript(stopped cluster: ClusterID) -> HostedServer? { stoppedIndex.byCluster[cluster] }
    package subscript(stopped name: ClusterName) -> HostedServer? { stoppedIndex.byName[name] }

    package subscript(runningOrStopped uid: ServerUID) -> HostedServer? { self[uid] ?? self[stopped: uid] }
    package subscript(runningOrStopped cluster: ClusterID) -> HostedServer? { self[cluster] ?? self[stopped: cluster] }
    package subscript(runningOrStopped name: ClusterName) -> HostedServer? { self[name] ?? self[stopped: name] }

    // MARK: Lost members

    /// The members in the `lost` state, in the order of their UIDs.
    package var lost: [LostServer] { lostByUID.values.sorted { $0.uid < $1.uid } }

    package var hasLost: Bool { !lostByUID.isEmpty }

    package subscript(lost uid: ServerUID) -> LostServer? { lostByUID[uid] }

    package func lost(where condition: (ServerCreation) -> Bool) -> [LostServer] {
        lostByUID.values.filter { $0.creation.map(condition) == true }.sorted { $0.uid < $1.uid }
    }

    package func hasLost(named name: ClusterName) -> Bool {
        lostByUID.values.contains { $0.creation?.clusterName == name }
    }

    // MARK: Transitions

    /// Adds a new, recovered or restarted member as a running member.
    func insert(_ server: HostedServer) {
        precondition(server.slot == nextSlot, "slot \(server.slot) is not the next")
        precondition(!contains(server.uid), "\(server.creation.id) is started twice")
        if freeSlots.popLast() == nil { slots.append(nil) }
        slots[server.slot] = server
        runningIndex.insert(server)
        if server.isCatalogue { catalogues.append(server) }
    }

    /// Lets a staged member be found by its name.
    func reveal(_ server: HostedServer, as exposure: HostedServer.Exposure) {
        let holder = self[runningOrStopped: server.creation.clusterName]
        precondition(holder == nil || holder === server, "the name of \(server.creation.id) is taken")
        server.exposure = exposure
        runningIndex.insert(server)
    }

    /// Replaces a running member with the placeholder of a stopped member in the same slot.
    func stop(_ server: HostedServer, leaving placeholder: HostedServer) {
        precondition(
            placeholder.uid == server.uid && placeholder.slot == server.slot, "a placeholder of another member")
        precondition(!server.isStopped, "\(server.creation.id) is stopped twice")
        retire(server)
        placeholder.lifeCycle.isStopped = true
        placeholder.isPlain = false
        slots[server.slot] = placeholder
        stoppedIndex.insert(placeholder)
    }

    /// Removes a running member or a placeholder, and frees its slot. A stopped member is started again by removing its
    /// placeholder and inserting a new instance.
    func remove(_ server: HostedServer) {
        retire(server)
        slots[server.slot] = nil
        freeSlots.append(server.slot)
    }

    /// Records that a running or stopped member must be quarantined as soon as its files allow that.
    package func scheduleQuarantine(of server: HostedServer, reportedBy node: NodeName) {
        awaitingQuarantine[server.uid] = node
    }

    package func endWaitForQuarantine(of uid: ServerUID) { awaitingQuarantine[uid] = nil }

    package func insert(lost server: LostServer) {
        precondition(!contains(server.uid), "member \(server.uid) is quarantined while it is in the table")
        lostByUID[server.uid] = server
    }

    package func remove(lost server: LostServer) {
        let removed = lostByUID.removeValue(forKey: server.uid)
        precondition(removed != nil, "member \(server.uid) is not in the lost state")
    }

    private func contains(_ uid: ServerUID) -> Bool {
        runningIndex.byUID[uid] != nil || stoppedIndex.byUID[uid] != nil || lostByUID[uid] != nil
    }

    private func retire(_ server: HostedServer) {
        if server.isStopped { stoppedIndex.remove(server) } else { runningIndex.remove(server) }
        catalogues.removeAll { $0 === server }
        server.lifeCycle.isObsolete = true
    }
}

/// The place of a `HostedServer` instance in the life cycle of its member. Only `ServerTable` changes the value.
struct LifeCycle {
    fileprivate(set) var isStopped = false
    fileprivate(set) var isObsolete = false
}
