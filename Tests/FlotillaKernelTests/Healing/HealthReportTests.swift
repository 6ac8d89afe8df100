import FlotillaFleet
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("What a node reports about its health")
struct HealthReportTests {
    private func problems(in fleet: KernelFleet) -> [HealthProblem.Code] {
        let nodes = (1...3).map { fleet[$0].kernel.overview(detail: .health) }
        return FleetHealth(ObservedFleet(FleetObservation(nodes: nodes))).problems.map(\.code)
    }

    // `can-stop` may observe twice, so one observation has half of its 100 bytes.
    @Test(arguments: [(OverviewDetail.health, 50), (.all, 300)])
    func `a healthy member takes few bytes`(detail: OverviewDetail, limit: Int) throws {
        let fleet = try KernelFleet.healing("aaa")
        func bytes(afterCreating numbers: ClosedRange<Int>) throws -> Int {
            for number in numbers { try fleet.create("tenant-\(number)", on: [1, 2, 3]) }
            var buffer = ByteBuffer()
            fleet[1].kernel.overview(detail: detail).encode(into: &buffer)
            return buffer.readableBytes
        }
        let before = try bytes(afterCreating: 1...5)
        #expect(try bytes(afterCreating: 6...25) - before <= 20 * limit)
        #expect(problems(in: fleet).isEmpty)
    }

    @Test func `peers notice a node that keeps restarting`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        for restarts in 1...3 {
            try fleet.restart(fleet[3])
            fleet.run(milliseconds: 3_000)
            #expect(problems(in: fleet) == (restarts < 3 ? [] : [.restartLoop]))
        }
    }

    @Test func `a cluster fails while the disks of its followers are stalled`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create(on: [1, 2, 3])
        for number in [2, 3] { fleet[number].hasPromptDisk = false }
        #expect(try fleet.add(1, at: 1) == nil)
        #expect(fleet.run(atMost: 30_000) { problems(in: fleet).contains(.noWriteQuorum) })
    }
}
