import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct DiscardedSpaceTests {
    @Test func `the files of a deleted member count as free disk space, and are erased when the space is needed`()
        throws
    {
        let (fleet, member) = (try KernelFleet(1), try ServerID("c@n1"))
        let kernel = fleet[1].kernel
        /// The node sets 100 MiB of this disk aside.
        func freeMebibytes(measuring free: Int) -> Int? {
            kernel.engine.measured(SystemReading(disk: (400 << 20, free << 20)))
            fleet.run(milliseconds: 300)
            return kernel.engine.capacity.estimator.free.disk.map { $0.freeBytes >> 20 }
        }
        kernel.discarded.noteSize(58 << 20, of: member, at: fleet.now)
        kernel.reportDiscarded(member, .kept(at: "discarded"))
        #expect(freeMebibytes(measuring: 145) == 103 && fleet[1].tidyings == 0)
        #expect(freeMebibytes(measuring: 110) == 10 && fleet[1].tidyings == 1)
    }
}
