import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a follower that lacks an entry while one other member is down, and the leader's disk cannot read the entry for
/// half a second.
@Suite struct RepairRetryTests {
    /// Either the entry is corrupted in its segment, or the whole segment is missing together with another entry that
    /// the leader can never supply.
    @Test(arguments: [false, true])
    func `a repair retries a member whose read failed while another member is down`(isGone: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let source = try #require(fleet.server("c", on: leader))
        #expect(fleet.client(of: fleet[leader]).add(1, 2, 3, 4, 5, to: source.uid).count == 5)
        fleet.run(milliseconds: 200)
        let entry = try #require(source.table.entry(at: 3))
        source.table.release(through: source.applied)
        let node = fleet[leader % 3 + 1]
        let server = try #require(fleet.server("c", on: leader % 3 + 1))
        fleet.kill(fleet[(leader + 1) % 3 + 1])
        for node in fleet.nodes { node.jobs = [] }
        if isGone {
            server.log.raiseFloor(to: Samples.snapshot(of: server.uid, 6))
            #expect(node.kernel.engine.logs.fillGaps(of: server))
        } else {
            server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...6))
            #expect(node.kernel.engine.logs.repair(server, segment: 1))
        }

        let readableFrom = fleet.now + .milliseconds(500)
        var refusals = 0
        var written: ByteBuffer?
        for _ in 0..<50 where written == nil {
            fleet.run(milliseconds: 100)
            for node in fleet.nodes where node.isRunning {
                while !node.jobs.isEmpty {
                    let job = node.jobs.removeFirst()
                    var value = StorageOutcome.Value.done
                    switch job.work {
                    case .examine: value = .examined([3])
                    case .findGaps: value = .examined([3, 5])
                    case .lookUp(let wanted, _, _):
                        let isReadable = fleet.now >= readableFrom
                        if !isReadable { refusals += 1 }
                        value = .lookedUp(wanted.map { $0.index == 3 && isReadable ? entry : nil })
                    case .repair(_, let entries), .fillGaps(_, let entries):
                        written = entries
                        continue
                    default: break
                    }
                    node.kernel.engine.jobEnded(
                        StorageOutcome(number: job.number, server: job.server, result: .success(value)))
                }
            }
        }
        #expect(refusals > 0, "the leader was asked while it could not read the entry")
        #expect(written == entry)
    }
}
