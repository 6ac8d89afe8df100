import FlotillaFleet
import FlotillaWire
import Testing

@testable import FlotillaArchive

@Suite struct RestoreAdmissionTests {
    /// Returns the refusal to replace members of 45 MiB with equally large members, on disks with a reserve of 100 MiB.
    private func refusal(on count: Int, freeMebibytes: Int) throws -> String? {
        let (free, reserve) = (freeMebibytes << 20, 100 << 20)
        let nodes = try (1...count).map { number in
            var overview = NodeOverview(
                node: Hello.Node(
                    id: .none, name: try NodeName("n\(number)"), incarnation: Incarnation(1),
                    address: try NodeAddress("127.0.0.1:1")),
                values: [
                    NamedValue("disk_free_bytes", UInt64(free)), NamedValue("disk_reserve_bytes", UInt64(reserve)),
                ],
                peers: [], servers: [])
            overview.freeCapacity.disk = FreeCapacity.Space(
                freeBytes: free - reserve, bytesWithReserve: free - reserve / 2, smallBytes: reserve / 128)
            return Eligibility.Node(capacityOf: overview)
        }
        let size = MemberSize(memoryBytes: 0, diskBytes: 45 << 20)
        let freed = Dictionary(uniqueKeysWithValues: nodes.map { ($0.name, size) })
        return RestoreAdmission.refusal(of: size, on: nodes, freed: freed, sparesOthers: true)?.message
    }

    @Test func `a replacement is refused if the leader would refuse its other members`() throws {
        #expect(try refusal(on: 3, freeMebibytes: 70) == "node n1 lacks at least 5 MiB of disk space")
        #expect(try refusal(on: 3, freeMebibytes: 90) == nil)
    }
}
