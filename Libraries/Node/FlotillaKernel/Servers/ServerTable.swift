import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// The members on a node, each stored in a numbered slot. Iteration yields running and stopped members in slot order.
/// Lookups by ID or name find only running members.
///
/// The type is a class, because the compiler would copy a struct for each lookup.
final class ServerTable: Sequence {
    private var slots: [HostedServer?] = []
    private var freeSlots: [Int] = []
    private var byUID: [ServerUID: HostedServer] = [:]
    /// A cache of slots by UID. The cache avoids most lookups in `byUID`, which hashes slowly and is seldom in the CPU
    /// cache.
    private(set) var guesses = SlotGuesses()
    private var byCluster: [ClusterID: HostedServer] = [:]
    private var byName: [ClusterName: HostedServer] = [:]
    /// The running catalogue members. These members are excluded from `runningCount` and from lookups by name.
    private(set) var catalogues: [HostedServer] = []

    /// The number of slots, including free slots. The number never decreases.
    var slotCount: Int { slots.count }
    /// The slot that the next inserted member must use.
    var nextSlot: Int { freeSlots.last ?? slots.count }
    var runningCount: Int { byUID.count - catalogues.count }
    var runningNames: [ClusterName] { byName.keys.sorted() }

    subscript(slot slot: Int) -> HostedServer? { slots[slot] }
    subscript(uid: ServerUID) -> HostedServer? {
        let guess = guesses[uid]
        // `isPlain` implies that the member is running, so the fast path cannot return a stopped member.
        if guess < slots.count, let server = slots[guess], server.uid == uid, server.isPlain { return server }
        guard let server = byUID[uid] else { return nil }
        guesses.note(uid, slot: server.slot, of: slots.count)
        return server
    }
    /// The running member to which a Raft message is addressed.
    subscript(address: ConsensusAddress) -> HostedServer? {
        self[address.target].flatMap { $0.clusterID == address.cluster ? $0 : nil }
    }

    subscript(cluster: ClusterID) -> HostedServer? { byCluster[cluster] }
    subscript(name: ClusterName) -> HostedServer? { byName[name] }

    /// Returns the address range of a slot, for prefetching.
    func memory(ofSlot slot: Int) -> MemoryRange {
        slots.withUnsafeBufferPointer { MemoryRange($0.baseAddress.map { $0 + slot }, bytes: 1) }
    }

    func makeIterator() -> some IteratorProtocol<HostedServer> { slots.lazy.compactMap { $0 }.makeIterator() }

    func insert(_ server: HostedServer) {
        precondition(server.slot == nextSlot, "slot \(server.slot) is not the next")
        if freeSlots.popLast() == nil { slots.append(nil) }
        slots[server.slot] = server
        byUID[server.uid] = server
        byCluster[server.creation.clusterID] = server
        if server.isCatalogue { catalogues.append(server) } else { byName[server.creation.clusterName] = server }
    }

    /// Replaces `server` in its slot with the placeholder of a stopped member, or frees the slot if `standIn` is `nil`.
    func replace(_ server: HostedServer, with standIn: HostedServer?) {
        slots[server.slot] = standIn
        if standIn == nil { freeSlots.append(server.slot) }
        catalogues.removeAll { $0 === server }
        byUID[server.uid] = nil
        byCluster[server.creation.clusterID] = nil
        if byName[server.creation.clusterName] === server { byName[server.creation.clusterName] = nil }
    }
}
