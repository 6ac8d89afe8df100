import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@Suite("Upgrades", .timeLimit(.minutes(1)), .realTime)
struct UpgradeCommandTests {
    /// Returns the script of a node that supports version 2 of the `kv` state machine, while its cluster still runs
    /// version 0.
    private static func script(_ cluster: TestCluster) -> TestNode.Script {
        let leads = cluster.leadsKeyValue()
        return { received in
            switch received {
            case .request(.listVersions):
                [
                    .respond(
                        .versions(
                            NodeVersions(
                                release: .current, isManual: true,
                                machines: [NodeVersions.Machine(name: "kv", lowest: 0, highest: 2, approved: 0)])))
                ]
            case .request(.listClusters):
                [
                    .respond(
                        .clusters(
                            ClusterPage(
                                clusters: [
                                    ClusterPage.Cluster(
                                        id: cluster.id, name: cluster.name, machine: "kv", leader: nil, members: [],
                                        version: 0)
                                ], more: false)))
                ]
            default: leads(received)
            }
        }
    }

    private func approved(by node: TestNode) -> [[Approval]] {
        node.received.compactMap { received in
            if case .request(.approveVersions(let versions)) = received { versions } else { nil }
        }
    }

    @Test("upgrade status shows the supported and approved versions, and the clusters on older versions")
    func status() async throws {
        try await withNode(Self.script) { endpoint, _ in
            let text = await flotilla("upgrade", "status", "--endpoints", endpoint)
            #expect(
                text.output == """
                    node n1: release \(Release.current), waits for approval
                    machine kv: all nodes can run version 2, 0 is approved, 1 cluster runs less: kv

                    """)
            #expect(text.exitCode == 0)
            let json = await flotilla("upgrade", "status", "--output", "json", "--endpoints", endpoint)
            #expect(
                json.output.contains(#""machines":[{"approved":0,"clusters_below":["kv"],"name":"kv","runnable":2}]"#))
        }
    }

    @Test("upgrade finish approves the highest version that all nodes support")
    func finish() async throws {
        try await withNode(Self.script) { endpoint, node in
            let ran = await flotilla("upgrade", "finish", "--endpoints", endpoint)
            #expect(ran.exitCode == 0 && ran.output == "approved version 2 of machine kv\n", "\(ran)")
            #expect(approved(by: node) == [[Approval(machine: "kv", version: 2)]])
        }
    }

    @Test("upgrade finish fails while a node runs an earlier release, unless --force is given")
    func refusal() async throws {
        let old = try await TestNode.start("n2")
        let leads = try TestCluster(on: [old]).leadsKeyValue()
        old.follow { received in
            guard case .request(.listVersions) = received else { return leads(received) }
            return [.respond(.versions(NodeVersions(release: .oldestSupported, isManual: true, machines: [])))]
        }
        try await withNode(Self.script) { endpoint, node in
            let endpoints = "\(endpoint),\(old.address)"
            let status = await flotilla("upgrade", "status", "--endpoints", endpoints)
            #expect(
                status.output.hasSuffix("outdated: node n2 runs release 0.6, others \(Release.current)\n"), "\(status)")
            let refused = await flotilla("upgrade", "finish", "--endpoints", endpoints)
            #expect(refused.exitCode == 1 && refused.errors.contains("node n2 runs release 0.6"), "\(refused)")
            #expect(approved(by: node).isEmpty)
            let forced = await flotilla("upgrade", "finish", "--force", "--endpoints", endpoints)
            #expect(forced.exitCode == 0 && forced.errors.contains("left out: node n2"), "\(forced)")
            #expect(approved(by: node).count == 1 && approved(by: old).isEmpty)
        }
        await old.stop()
    }
}
