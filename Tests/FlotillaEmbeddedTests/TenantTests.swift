import FlotillaEmbedded
import FlotillaMachines
import FlotillaWire
import Testing

/// Clusters that a program creates beside its store.
@Suite(.serialized, .timeLimit(.minutes(3))) struct TenantTests {
    @Test func `all hosts see the clusters that any of them creates`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1, 2)
            let clients = (0..<3).map { fleet[$0].client }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for client in clients {
                    for tenant in ["north", "south"] {
                        group.addTask {
                            let visits = try await client.create(
                                tenant, machine: "counter", of: Counter.self, timeout: .seconds(30))
                            _ = try await visits.add(1)
                        }
                    }
                }
                try await group.waitForAll()
            }
            for client in clients {
                #expect(try await client.clusters().map(\.name.description) == ["north", "settings", "south"])
                #expect(try await client.counter("north").value() == 3)
                #expect(try await client.counter("south").members().configuration.members.count == 3)
            }
        }
    }

    @Test func `nothing is created before the store is there`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0)
            await #expect {
                try await fleet[0].client.createLocks("locks", timeout: .milliseconds(500))
            } throws: { ($0 as? FlotillaError)?.code == .busy }
            #expect(try await fleet[0].isEmpty())
        }
    }
}
