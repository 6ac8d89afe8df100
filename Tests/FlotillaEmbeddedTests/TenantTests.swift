import FlotillaEmbedded
import FlotillaMachines
import FlotillaWire
import TestSupport
import Testing

/// Tests clusters that an application creates in addition to its store.
@Suite(.serialized, .timeLimit(.minutes(3)), .realTime) struct TenantTests {
    @Test func `every host can watch a tree that one host writes to`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1, 2)
            for host in 0..<3 { try await fleet[host].waitForLeader() }
            let writer = try await fleet[0].client.create("tree", of: Tree.self, timeout: .seconds(30))
            for host in 0..<3 {
                let tree = try fleet[host].client.tree("tree")
                var changes = try await tree.watch("/**", timeout: .seconds(30)).makeAsyncIterator()
                try await writer.put("/\(host)", "", timeout: .seconds(30))
                #expect(try await changes.next()?.path.parts == ["\(host)"])
            }
        }
    }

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

    @Test func `a cluster can be created while a host is down, and that host gets its member later`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1, 2)
            for number in 0..<3 { try await fleet[number].waitForLeader() }
            try await fleet.stop(2)
            let visits = try await fleet[0].client.create(
                "late", machine: "counter", of: Counter.self, timeout: .seconds(30))
            #expect(try await visits.add(1) == 1)
            try fleet.start(2)
            try await eventually("the host has a member") {
                (try? await fleet[2].node.query(visits.name, of: Counter.self) { _, _ in true }) ?? false
            }
        }
    }

    @Test func `a host that lost its data directory is ready only once its member is a voter again`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1, 2)
            for number in 0..<3 { try await fleet[number].waitForLeader() }
            try await fleet[0].put("a", "1")
            for number in 0..<3 {
                try await fleet.stop(number)
                try fleet.loseDisk(of: number)
                try fleet.start(number)
                try await fleet[number].waitForLeader()
                let own = try await fleet[number].client.overview(at: try await fleet[number].node.address()).node.id
                let members = try await fleet[number].keyValue.members().configuration
                #expect(members.voters.count == 3 && members.voters.contains { $0.nodeID == own })
            }
            #expect(try await fleet[2].get("a") == "1")
            // Creating a cluster must still work, so the three lost data directories must not count as unreachable
            // nodes.
            _ = try await fleet[1].client.create("locks", of: Locks.self, timeout: .seconds(30))
        }
    }

    @Test func `creating a cluster fails with busy until the node's store exists`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0)
            await #expect {
                try await fleet[0].client.create("locks", of: Locks.self, timeout: .milliseconds(500))
            } throws: { ($0 as? FlotillaError)?.code == .busy }
            #expect(try await fleet[0].isEmpty())
        }
    }
}
