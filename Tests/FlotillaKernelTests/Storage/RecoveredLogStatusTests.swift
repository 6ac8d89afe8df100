import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

@Suite struct RecoveredLogStatusTests {
    @Test func `a node reports its write-ahead log files before the first write after a restart`() throws {
        let fleet = try KernelFleet(1)
        var recovered = RecoveredNode(nodeID: fleet[1].id)
        recovered.start.position.lengths = [1: 4_096, 2: 8_192]
        let values = try fleet.makeKernel(fleet[1].kernel.identity, recovered, 1).overview().values
        #expect(values.contains(NamedValue("wal_files", 2)))
        #expect(values.contains(NamedValue("wal_live_bytes", 12_288)))
    }
}
