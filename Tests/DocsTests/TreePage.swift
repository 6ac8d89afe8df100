import FlotillaKit

/// The samples of docs/build/tree.md.
enum TreePage {
    struct TooLittle: Error {}
    struct Route: Decodable { var target: String }

    static func basics(client: FlotillaClient) async throws {
        let tree = try await client.create("shop", of: Tree.self)
        try await tree.put("/stock/wood/oak", json: 41)
        print(try await tree.get("/stock/wood/oak")?.json(Int.self) ?? 0)
        for try await item in tree.list("/stock/*/oak") { print(item.path, item.version) }

        // Each change once and in order, through elections and lost connections.
        for try await change in try await tree.watch("/stock/**") { print(change.path, change.new?.string ?? "gone") }
    }

    static func register(tree: ClusterClient<Tree>, name: String, serve: () async throws -> Void) async throws {
        try await tree.keepLease(.seconds(10)) { lease in
            try await tree.put("/workers/\(name)", "10.0.0.7:80", lifetime: .lease(lease))
            try await serve()
        }
    }

    static func more(
        tree: ClusterClient<Tree>, name: String, serve: @escaping @Sendable () async throws -> Void
    ) async throws {
        // Values that go by themselves.
        try await tree.put("/codes/\(name)", "4711", lifetime: .seconds(300))
        try await tree.put("/carts/\(name)", "", lifetime: .whileExists("/users/\(name)"))
        try await tree.withLease(.seconds(10)) { lease in
            try await tree.put("/workers/\(name)", "10.0.0.7:80", lifetime: .lease(lease))
            try await serve()  // cancelled if the lease is lost
        }

        // Several paths at once. The closure runs again if others have changed what it has read.
        try await tree.transaction { tx in
            let left = try await tx.get("/accounts/\(name)")?.json(Int.self) ?? 0
            guard left >= 10 else { throw TooLittle() }
            try tx.put("/accounts/\(name)", json: left - 10)
            try tx.put("/orders/\(name)", "oak")
        }

        // A table in this process that follows the tree. Reading it takes no round trip.
        try await tree.withProjection(of: "/routes/**", as: Route.self) { routes in
            print(routes["/routes/home"]?.target ?? "none")
            for await changes in routes.changes { print(changes.map(\.path), routes.age) }
        }

        // One of all processes that run this gets each change.
        try await tree.trigger(named: "mail", on: "/orders/*") { change in print(change.path.parts[1]) }
    }
}
