import Flotilla
import NIOCore
import Synchronization

/// Fills a `tree`, `queue`, `locks` or `kv` cluster with numbered items, for tests of memory use.
struct Hoard: Sendable {
    let name: String
    let machine: String
    private let client: FlotillaClient

    init(_ name: String, of machine: String, by client: FlotillaClient, on nodes: [NodeName]) async throws {
        self.name = name
        self.machine = machine
        self.client = client
        _ = try await client.startCluster(ClusterName(name), machine: machine, nodes: nodes)
        if machine == "queue" { try await client.queue(name).changeLimits(messagesMax: 1 << 30, bytesMax: 1 << 32) }
    }

    /// Returns the key of an item. `kv` and `locks` keep only keys and lock names in memory, so for them the key is
    /// padded to `bytes`.
    private func key(_ item: Int, bytes: Int) -> String {
        let key = "/\(item &* 2_654_435_761 % 4_294_967_291)"
        return machine == "tree" ? key : key + String(repeating: "k", count: max(0, bytes - key.utf8.count))
    }

    /// Stores items until all are stored or the cluster rejects them with `noRoom`.
    ///
    /// - Returns: the number of stored items, and the first item that was not attempted.
    @discardableResult
    func store(_ items: Range<Int>, bytes: Int, keys: Int = .max) async throws -> (count: Int, end: Int) {
        let value = ByteBuffer(repeating: 7, count: bytes)
        return try await each(of: items, atOnce: min(500, (32 << 20) / bytes)) { item in
            switch machine {
            case "tree": try await client.tree(name).put(TreePath(encoded: key(item % keys, bytes: bytes)), value)
            case "queue": try await client.queue(name).enqueue(value)
            case "locks":
                try await client.cluster(ClusterName(name), of: Locks.self).process(.acquire(key(item, bytes: bytes)))
            default: try await client.keyValue(name).put(key(item, bytes: bytes), "")
            }
        }
    }

    /// Deletes every `step`-th item. For a queue, item `n` stands for the `n + 1`-th message that the queue accepted.
    func delete(_ items: Range<Int>, bytes: Int, step: Int = 1) async throws {
        let deleted = try await each(of: items, atOnce: 500) { item in
            guard item.isMultiple(of: step) else { return }
            switch machine {
            case "tree": try await client.tree(name).delete(TreePath(encoded: key(item, bytes: bytes)))
            case "queue": try await client.queue(name).process(.settle([UInt64(item + 1)]))
            case "locks":
                try await client.cluster(ClusterName(name), of: Locks.self).process(.release(key(item, bytes: bytes)))
            default: try await client.keyValue(name).delete(key(item, bytes: bytes))
            }
        }
        if deleted.count < items.count { throw EndToEndError("a delete in \(name) was refused") }
    }

    private func each(
        of items: Range<Int>, atOnce: Int, _ send: @escaping @Sendable (Int) async throws -> Void
    ) async throws -> (count: Int, end: Int) {
        let left = Mutex(items)
        let next: @Sendable () -> Int? = { left.withLock { $0.popFirst() } }
        let count = try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<atOnce {
                group.addTask {
                    var count = 0
                    do {
                        while let item = next() {
                            try await send(item)
                            count += 1
                        }
                    } catch let error as FlotillaError where error.code == .noRoom {}
                    return count
                }
            }
            return try await group.reduce(0, +)
        }
        return (count, next() ?? items.upperBound)
    }
}
