import Flotilla
import FlotillaMachines

/// The calls of `kv`, `counter` and `tree`.
extension CallLoad {
    func useKeyValue() async throws {
        let kv = try await client.create("kv", of: KeyValue.self)
        try await linear("kv.put, all keys", like: nil) {
            try await forAll { try await kv.put("/k/\($0)", Self.value) }
        }
        try await constant("kv.put", like: nil) { try await kv.put("/new/\($0)", Self.value) }
        try await constant("kv.put(json:)") { try await kv.put("/json/\($0)", json: ["value": Self.value]) }
        try await constant("kv.put(ifUnchanged:)") { try await kv.put("/if/\($0)", Self.value, ifUnchanged: nil) }
        try await constant("kv.get") { try await kv.get("/k/\($0)") }
        try await constant("kv.update") { try await kv.update("/k/\($0)") { _ in Self.value } }
        try await constant("kv.delete") { try await kv.delete("/new/\($0)") }
        try await constant("kv.list(limit:)") { _ in try await read(kv.list(prefix: "/k/5", limit: 10)) }
        try await linear("kv.list", like: "kv.put, all keys") { try await read(kv.list()) }
        let counter = try await client.create("counter", of: Counter.self)
        try await constant("counter.add") { _ in try await counter.add() }
        try await constant("counter.value") { _ in try await counter.value() }
    }

    func useTree() async throws {
        let tree = try await client.create("tree", of: Tree.self)
        let first = try await tree.put("/first", "")
        try await linear("tree.put, all keys", like: "kv.put, all keys") {
            try await forAll { try await tree.put("/k/\($0 % 10)/\($0)", json: Self.value) }
        }
        try await readWhole(tree, after: first)
        try await constant("tree.put") { try await tree.put("/new/\($0)", Self.value) }
        try await constant("tree.put(if:)") { try await tree.put("/if/\($0)", Self.value, if: .absent) }
        try await constant("tree.get") { try await tree.get("/new/\($0)") }
        try await constant("tree.get(at:)") { _ in try await tree.get("/k/7/7", at: first + 500) }
        try await constant("tree.exists") { try await tree.exists("/new/\($0)") }
        try await constant("tree.revision") { _ in try await tree.revision() }
        try await constant("tree.limits") { _ in try await tree.limits() }
        try await constant("tree.children, 10 large subtrees") { _ in try await tree.children(of: "/k") }
        try await constant("tree.update", like: "kv.update") { try await tree.update("/new/\($0)") { _ in Self.value } }
        try await constant("tree.transaction", like: "kv.update") { number in
            try await tree.transaction { transaction in
                _ = try await transaction.get("/new/\(number)")
                try transaction.put("/new/\(number)", Self.value)
            }
        }
        try await constant("tree.withLease", like: "kv.update") { _ in try await tree.withLease(.seconds(60)) { _ in } }
        try await constant("tree.delete") { try await tree.delete("/new/\($0)") }
        try await linear("tree.deleteAll", like: "tree.put, all keys") { try await tree.deleteAll("/k/*/*1") }
        try await linear("tree.delete(withChildren:)", like: "tree.put, all keys") {
            try await tree.delete("/k", withChildren: true)
        }
        try await linear("tree.compact", like: "tree.put, all keys") { try await tree.compact(to: tree.revision()) }
    }

    private func readWhole(_ tree: ClusterClient<Tree>, after first: Int64) async throws {
        try await linear("tree.list", like: "kv.list") { try await read(tree.list("/k/**")) }
        try await linear("tree.list(at:)", like: "tree.list") {
            try await read(tree.list("/k/**", at: first + Int64(size) - 1))
        }
        try await linear("tree.list, one match", like: "tree.list") { try await read(tree.list("/k/*/77")) }
        try await linear("tree.count", like: "tree.list") { try await tree.count("/k/**") }
        try await linear("tree.children", like: "tree.list") { try await tree.children(of: "/k/1") }
        try await linear("tree.watch(after:)", like: "tree.list") {
            try await read(tree.watch("/k/**", after: first), count: size)
        }
        try await linear("tree.watch(startingWithItems:)", like: "tree.list") {
            try await read(tree.watch("/k/**", startingWithItems: true), count: size)
        }
        try await linear("tree.withProjection", like: "tree.list") {
            try await tree.withProjection(of: "/k/**", decoding: \.version) { $0.values.count }
        }
    }
}
