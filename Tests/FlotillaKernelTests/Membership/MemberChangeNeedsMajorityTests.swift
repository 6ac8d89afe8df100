import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests membership changes while one of three voters is down. If another voter were removed, the cluster could not
/// commit any entry.
@Suite struct MemberChangeNeedsMajorityTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let server: HostedServer
    private let client: TestClient
    private var well: Int { leader % 3 + 1 }
    private var down: Int { 6 - leader - well }

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: leader))
        client = fleet.client(of: fleet[leader])
        fleet.kill(fleet[down])
        fleet.run(milliseconds: 5_000)
    }

    private func change(_ change: MemberChange) -> ClientResponse? {
        let asked = client.ask(.changeMembers(server.uid, change, waits: true, timeoutMilliseconds: 5_000))
        _ = fleet.run { client.response(asked) != nil }
        return client.response(asked)
    }

    private func id(_ number: Int) throws -> ServerID {
        ServerID(cluster: try ClusterName("c"), node: fleet[number].name)
    }

    @Test func `a change that would leave no live majority is rejected, naming the offline member`() throws {
        for refused in [
            .remove(try id(well)), .remove(try id(leader)), .add(on: fleet[well].name, .nonVoter),
        ] as [MemberChange] {
            guard case .error(let error)? = change(refused) else {
                Issue.record("\(refused) was not refused")
                continue
            }
            #expect(error.code == .clusterChangeNotPermitted)
            #expect(error.message.contains("c@n\(down)"), "\(error.message)")
        }
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
    }

    @Test func `the offline member can be removed, after which a healthy member can be removed`() throws {
        for removed in [down, well] {
            guard case .memberChanged? = change(.remove(try id(removed))) else {
                Issue.record("n\(removed) stays")
                return
            }
        }
        #expect(server.core.configuration.members.map(\.id) == [try id(leader)])
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
    }
}
