import FlotillaWire
import Testing

@testable import FlotillaArchive

/// Tests on which nodes the members of restored clusters are placed.
@Suite struct RestoreSiteTests {
    /// Returns the nodes that are chosen for the voters of a cluster that was formerly on the nodes `old`.
    ///
    /// - Parameter zones: one letter per node, which is the zone of n1, n2 and so on.
    private func voters(
        of name: String = "kv", formerlyOn old: [String], zones: String, present: [String] = []
    ) throws -> [String] {
        let address = NodeAddress(host: "127.0.0.1", port: 1)
        var (nodes, places) = ([NodeName: Hello.Node](), [NodeName: String]())
        for (position, zone) in zones.enumerated() {
            let node = try NodeName("n\(position + 1)")
            nodes[node] = Hello.Node(id: .none, name: node, incarnation: Incarnation(1), address: address)
            places[node] = "\(zone)"
        }
        let members = try old.enumerated().map { position, node in
            Member(
                id: try ServerID("\(name)@\(node)"), uid: ServerUID(high: 1, low: UInt64(position)), nodeID: .none,
                address: address)
        }
        return RestoreSite(nodes: nodes, zones: places, storesIntent: true).voters(
            of: try ClusterName(name), as: ClusterConfiguration(members: members),
            present: try present.map { try NodeName($0) }
        ).map(\.description)
    }

    @Test func `members are placed on their original nodes, or in other zones if those nodes are missing`() throws {
        #expect(try voters(formerlyOn: ["n4", "n2"], zones: "aaaaa").sorted() == ["n2", "n4"])
        #expect(try voters(formerlyOn: ["n1", "gone"], zones: "aaab").sorted() == ["n1", "n4"])
        #expect(try voters(formerlyOn: ["a", "b", "c"], zones: "aa").sorted() == ["n1", "n2"])
    }

    @Test(arguments: [true, false])
    func `only a pinned replacement keeps the place of a voter whose node is down`(isManaged: Bool) throws {
        let (name, address) = (try ClusterName("c"), NodeAddress(host: "host", port: 1))
        let members = try (1...4).map { number in
            Member(
                id: try ServerID("c@n\(number)"), uid: ServerUID(high: 1, low: number),
                nodeID: NodeID(high: 2, low: number),
                address: address)
        }
        let up = members.dropFirst().map {
            Hello.Node(id: $0.nodeID, name: $0.id.node, incarnation: Incarnation(1), address: address)
        }
        let site = RestoreSite(
            nodes: Dictionary(uniqueKeysWithValues: up.map { ($0.name, $0) }), zones: [:], storesIntent: true)
        var old = ClusterConfiguration(members: Array(members.prefix(3)))
        old.intent = Intent(voters: 3, isManaged: isManaged)
        let new = try site.configuration(of: site.placement(of: name, replacing: old), with: members[1])
        #expect(
            new.members.map(\.id.node.description).sorted() == (isManaged ? ["n2", "n3", "n4"] : ["n1", "n2", "n3"]))
        #expect(new.voters == [members[1]] && new.intent == old.intent)
    }

    @Test func `existing members are kept and count towards the cluster's size`() throws {
        #expect(try voters(formerlyOn: ["n1", "n2"], zones: "aaa", present: ["n3"]) == ["n3", "n1"])
    }

    @Test func `the first members of many clusters are spread over the nodes`() throws {
        let firsts = try (1...90).map { try voters(of: "c\($0)", formerlyOn: ["n1", "n2", "n3"], zones: "aaa")[0] }
        #expect(["n1", "n2", "n3"].allSatisfy { node in firsts.count { $0 == node } > 15 })
    }
}
