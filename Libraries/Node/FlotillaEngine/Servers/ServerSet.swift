import FlotillaStorage

/// An unordered set of a node's members that stores an associated value, the note, for each member.
///
/// An array indexed by the members' slots holds their positions in the set, so insertion and removal take constant
/// time.
struct ServerSet<Note> {
    private(set) var servers: [HostedServer] = []
    /// The value associated with each member, at the same index as the member in `servers`.
    private(set) var notes: [Note] = []
    /// For each slot, the member's index in `servers` plus one, or zero if the member is not in the set.
    private var positions: [UInt32] = []

    var isEmpty: Bool { servers.isEmpty }
    var count: Int { servers.count }

    private func position(of server: HostedServer) -> Int? {
        guard server.slot < positions.count, positions[server.slot] > 0 else { return nil }
        let position = Int(positions[server.slot]) - 1
        return servers[position] === server ? position : nil
    }

    func contains(_ server: HostedServer) -> Bool { position(of: server) != nil }

    /// Adds a member that is not in the set yet. The member must be removed from the set before another member reuses
    /// its slot.
    mutating func insert(_ server: HostedServer, _ note: Note) {
        if server.slot >= positions.count {
            positions.append(contentsOf: repeatElement(0, count: server.slot + 1 - positions.count))
        }
        precondition(
            positions[server.slot] == 0, "\(server.creation.id) is in the set already, or another in its place")
        servers.append(server)
        notes.append(note)
        positions[server.slot] = UInt32(servers.count)
    }

    /// Removes a member from the set.
    ///
    /// - Returns: Whether the member was in the set.
    @discardableResult
    mutating func remove(_ server: HostedServer) -> Bool {
        guard let position = position(of: server) else { return false }
        positions[server.slot] = 0
        let (last, note) = (servers.removeLast(), notes.removeLast())
        // Move the last element into the removed element's position, to keep the arrays contiguous.
        if position < servers.count {
            servers[position] = last
            notes[position] = note
            positions[last.slot] = UInt32(position + 1)
        }
        return true
    }

    mutating func removeAll() { self = ServerSet() }
}

extension ServerSet<Void> {
    mutating func insert(_ server: HostedServer) { insert(server, ()) }
}
