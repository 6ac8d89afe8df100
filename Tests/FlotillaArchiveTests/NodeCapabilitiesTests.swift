import FlotillaWire
import Testing

@testable import FlotillaArchive

/// What `--replace` checks before it deletes a cluster.
@Suite struct NodeCapabilitiesTests {
    /// Returns the error message for a backup with the given needs, or an empty string if the node accepts the backup.
    /// The node has 100 bytes each of free memory and disk space, and the replaced member uses another 50.
    private func refusal(
        machine: String = "kv", version: MachineVersion = 2, memory: UInt64 = 150, disk: UInt64 = 150,
        hasMachines: Bool = true
    ) throws -> String {
        let (name, cluster) = (try NodeName("n1"), try ClusterName("kv"))
        let member = NodeOverview.Server(
            id: ServerID(cluster: cluster, node: name), uid: .none, cluster: cluster, machine: "kv", state: "leader",
            leader: nil, note: "", values: [NamedValue("state_bytes", 50), NamedValue("live_bytes", 50)])
        let overview = NodeOverview(
            node: Hello.Node(
                id: .none, name: name, incarnation: Incarnation(1), address: try NodeAddress("127.0.0.1:1")),
            values: [
                NamedValue("state_max_bytes", 300), NamedValue("state_bytes", 200), NamedValue("disk_free_bytes", 100),
            ],
            peers: [], servers: [member])
        let node = NodeCapabilities.Node(
            overview: overview, machines: hasMachines ? [.init(name: "kv", lowest: 1, highest: 2, approved: 2)] : [])
        let needs = RestoreNeeds(machine: machine, version: version, memoryBytes: memory, diskBytes: disk)
        do { try NodeCapabilities(nodes: [name: node]).check(needs, on: [name], replacing: cluster) } catch {
            return "\(error)"
        }
        return ""
    }

    @Test func `a node needs the state machine in the version of the backup`() throws {
        #expect(try refusal(machine: "tree").contains("state machine tree"))
        #expect(try refusal(hasMachines: false).contains("state machine kv"))
        #expect(try refusal(version: 3).contains("has only version 2"))
        #expect(try refusal(version: 0).contains("lacks version 0"))
    }

    @Test func `the backup may use the capacity of the replaced member, but no more`() throws {
        #expect(try refusal().isEmpty)
        #expect(try refusal(memory: 151).contains("too little memory"))
        #expect(try refusal(disk: 151).contains("too little disk space"))
    }
}
