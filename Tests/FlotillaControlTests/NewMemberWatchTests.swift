import FlotillaClient
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaControl

/// Tests when a command gives up waiting for the new member of a move. The new member is on n3.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct NewMemberWatchTests {
    /// Returns the reason why the move is stuck, or `nil`, if the members on the numbered nodes have the given states.
    private func trouble(_ states: [Int: String], isFull: Bool = false) async throws -> String? {
        var found: String?
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            fleet.change("kv") { for (number, state) in states { $0.states[$0.members[number - 1]] = state } }
            if isFull { fleet.change("kv") { $0.full = [$0.members[2]] } }
            let client = try await FlotillaClient.connect(to: fleet.nodes.map(\.address))
            let list = try await client.cluster(try ClusterName("kv"), of: Counter.self).members()
            var watch = NewMemberWatch(client: client, timeout: .zero)
            found = try await watch.trouble(of: list.configuration.members[2], in: list)
            await client.shutdown()
        }
        return found
    }

    @Test func `a move is not stuck while the new member is catching up`() async throws {
        #expect(try await trouble([3: "promotable"]) == nil)
    }

    @Test func `a move is stuck if the new member's disk is full`() async throws {
        #expect(try await trouble([3: "promotable"], isFull: true) == "the disk of node n3 is full")
    }

    @Test func `a move is stuck if the leader is halted`() async throws {
        #expect(try await trouble([1: "halted", 3: "promotable"])?.hasPrefix("the leader kv@n1 is halted") == true)
    }

    @Test(arguments: ["halted": "kv@n3 is halted", "stopped": "kv@n3 is stopped", "lost": "node n3 has not started"])
    func `a move is stuck if the new member is not running`(state: String, reason: String) async throws {
        #expect(try await trouble([3: state])?.hasPrefix(reason) == true)
    }
}
