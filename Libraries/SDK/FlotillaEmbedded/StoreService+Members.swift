import FlotillaClient
import FlotillaWire
import Synchronization

/// The store's membership. These calls require a running service.
extension StoreService {
    /// Asks the leader for the members of the store, in order of their names.
    public func members(timeout: Duration? = nil) async throws -> [ServerID] {
        try await store().members(timeout: timeout)
    }

    /// Asks the leader for the nodes that have a member of the store, in order of their names.
    public func nodes(timeout: Duration? = nil) async throws -> [NodeName] {
        try await store().nodes(timeout: timeout)
    }

    /// Joins the store of another node, and returns once this node is a voter.
    ///
    /// **The data in this node's own store is discarded.** The call does nothing if the node is already a member. Use
    /// this call for a node that started alone; a new node joins the hosts in `among` automatically.
    ///
    /// - Parameters:
    ///   - address: Any node of the other store, as `host:port`.
    ///   - timeout: The time limit for each step.
    /// - Throws: `NameError` if the address is invalid, or `FlotillaError`.
    public func join(_ address: String, timeout: Duration? = nil) async throws {
        let other = try NodeAddress(address)
        let store = try await store()
        if wasReset.load(ordering: .relaxed) {
            try await store.start(machine: founder.machine, settings: founder.settings, timeout: timeout)
        } else {
            try await client.waitForOwnStore(timeout: timeout)
        }
        try await store.join(other, timeout: timeout)
    }

    /// Removes this node's member from the store, and deletes the member's data. **If it is the only member, all data
    /// of the store is deleted.** The node's members of other clusters are not affected.
    ///
    /// The node then has no store until you call `join` or restart the node.
    ///
    /// - Throws: The errors of `Store.reset`.
    public func reset(timeout: Duration? = nil) async throws {
        try await store().reset(timeout: timeout)
        wasReset.store(true, ordering: .relaxed)
    }

    private func store() async throws -> Store {
        _ = try await node.address()
        return try await Store.store(id, of: client)
    }
}
