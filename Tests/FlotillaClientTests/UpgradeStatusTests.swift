import FlotillaClient
import FlotillaWire
import Testing

/// Tests how `UpgradeStatus` is computed from the nodes' responses.
@Suite struct UpgradeStatusTests {
    private let current = Release(major: 3, minor: 1)

    private func node(
        _ name: String, release: Release? = nil,
        _ machines: [(String, highest: MachineVersion, approved: MachineVersion)]
    ) throws -> UpgradeStatus.Node {
        let versions = NodeVersions(
            release: release ?? current, isManual: true,
            machines: machines.map {
                NodeVersions.Machine(name: $0.0, lowest: 0, highest: $0.highest, approved: $0.approved)
            })
        return UpgradeStatus.Node(
            name: try NodeName(name), address: NodeAddress(host: "host", port: 1), versions: versions)
    }

    private func cluster(_ name: String, _ machine: String, _ version: MachineVersion?) throws -> ClusterPage.Cluster {
        ClusterPage.Cluster(
            id: ClusterID(high: 0, low: 1), name: try ClusterName(name), machine: machine, leader: nil, members: [],
            version: version)
    }

    @Test func `a state machine's highest version is limited by the node with the oldest code`() throws {
        let status = UpgradeStatus(
            nodes: [
                try node("n2", [("bank", highest: 3, approved: 2), ("kv", highest: 1, approved: 1)]),
                try node("n1", [("bank", highest: 2, approved: 1)]),
            ],
            clusters: [
                try cluster("b", "bank", 1), try cluster("a", "bank", 0), try cluster("c", "bank", 2),
                try cluster("d", "kv", nil),
            ])
        #expect(status.machines.map(\.name) == ["bank", "kv"])
        #expect(status.machines.map(\.highest) == [2, 1] && status.machines.map(\.approved) == [1, 1])
        #expect(status.machines[0].clustersBelow.map(\.description) == ["a", "b"])
        #expect(status.machines[1].clustersBelow.isEmpty && status.isWhole)
        #expect(
            status.outdated.map(\.description) == [
                "node n1 runs machine bank up to version 2, others up to 3"
            ])
    }

    @Test func `nodes that run earlier releases are listed as outdated`() throws {
        let status = UpgradeStatus(nodes: [
            try node("n2", release: Release(major: 2, minor: 9), []), try node("n1", []),
        ])
        #expect(status.outdated.map(\.description) == ["node n2 runs release 2.9, others 3.1"])
    }
}
