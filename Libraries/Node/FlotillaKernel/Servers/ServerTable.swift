import FlotillaMemory
import FlotillaStorage
import FlotillaWire

/// The servers of a node. Each has a slot; a sequence of them has the running and the stopped ones in that order.
/// Identities and names find only running servers.
///
/// A class, because the compiler would copy a struct for each look-up.
final class ServerTable: Sequence {
    private var slots: [HostedServer?] = []
    private var freeSlots: [Int] = []
    private var byUID: [ServerUID: HostedServer] = [:]
    /// Saves most look-ups in `byUID`, whose hash is slow and whose memory is seldom in the cache.
    private(set) var guesses = SlotGuesses()
    private var byCluster: [ClusterID: HostedServer] = [:]
    private var byName: [ClusterName: HostedServer] = [:]
    /// The servers of catalogues. They are not counted, and no name finds them.
    private(set) var catalogues: [HostedServer] = []

    /// The number of slots, free ones too. It never falls.
    var slotCount: Int { slots.count }
    /// The slot that the next server must have.
    var nextSlot: Int { freeSlots.last ?? slots.count }
    var runningCount: Int { byUID.count - catalogues.count }
    var runningNames: [ClusterName] { byName.keys.sorted() }

    subscript(slot slot: Int) -> HostedServer? { slots[slot] }
    subscript(uid: ServerUID) -> HostedServer? {
        let guess = guesses[uid]
        // A plain server is not stopped.
        if guess < slots.count, let server = slots[guess], server.uid == uid, server.isPlain { return server }
        guard let server = byUID[uid] else { return nil }
        guesses.note(uid, slot: server.slot, of: slots.count)
        return server
    }
    /// The running server to which a message is addressed.
    subscript(address: ConsensusAddress) -> HostedServer? {
        self[address.target].flatMap { $0.clusterID == address.cluster ? $0 : nil }
    }

    subscript(cluster: ClusterID) -> HostedServer? { byCluster[cluster] }
    subscript(name: ClusterName) -> HostedServer? { byName[name] }

    /// The memory of a slot.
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

    /// Takes a server out of its slot. If nothing stands in for it, the slot is free.
    func replace(_ server: HostedServer, with standIn: HostedServer?) {
        slots[server.slot] = standIn
        if standIn == nil { freeSlots.append(server.slot) }
        catalogues.removeAll { $0 === server }
        byUID[server.uid] = nil
        byCluster[server.creation.clusterID] = nil
        if byName[server.creation.clusterName] === server { byName[server.creation.clusterName] = nil }
    }
}
