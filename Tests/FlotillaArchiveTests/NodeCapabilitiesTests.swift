import FlotillaWire
import Testing

@testable import FlotillaArchive

/// What `--replace` checks before it deletes a cluster.
@Suite struct NodeCapabilitiesTests {
    /// Returns the error message for a backup with the given needs, or an empty string if the node accepts the backup.
    private func refusal(machine: String = "kv", version: MachineVersion = 2, hasMachines: Bool = true) throws -> String
    {
        let name = try NodeName("n1")
        let node = NodeCapabilities.Node(
            machines: hasMachines ? [.init(name: "kv", lowest: 1, highest: 2, approved: 2)] : [])
        let needs = RestoreNeeds(machine: machine, version: version, size: .zero, logBytes: 0)
        do { try NodeCapabilities(nodes: [name: node]).check(needs, on: [name]) } catch { return "\(error)" }
        return ""
    }

    @Test func `a node needs the state machine in the version of the backup`() throws {
        #expect(try refusal(machine: "tree").contains("state machine tree"))
        #expect(try refusal(hasMachines: false).contains("state machine kv"))
        #expect(try refusal(version: 3).contains("has only version 2"))
        #expect(try refusal(version: 0).contains("lacks version 0"))
        #expect(try refusal().isEmpty)
    }
}
