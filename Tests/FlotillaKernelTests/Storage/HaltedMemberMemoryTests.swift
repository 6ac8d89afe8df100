import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the memory use of a member of a busy cluster that is halted because its node lacks the state machine.
@Suite struct HaltedMemberMemoryTests {
    /// Completes all of the node's pending flush jobs successfully, without writing files.
    private func flush(_ node: KernelFleet.Node) {
        let jobs = node.jobs
        node.jobs = []
        for job in jobs {
            guard case .flush(let order) = job.work, let first = order.regions.first?.first,
                let last = order.regions.last?.last
            else { continue }
            let segment = Segment(
                uid: job.server, number: order.number, kind: .flushed, salt: order.salt, first: first, last: last,
                count: last - first + 1, entryBytes: order.regions.reduce(0) { $0 + $1.bytes.readableBytes },
                fileBytes: 0, hiding: .nothing, termRuns: [], configurations: [], lastTime: 0, isReadable: true)
            node.kernel.engine.jobEnded(
                StorageOutcome(number: job.number, server: job.server, result: .success(.flushed([segment]))))
        }
    }

    @Test(arguments: [false, true])
    func `a halted member releases flushed entries, so its node still accepts commands for other clusters`(
        isHalted: Bool
    ) throws {
        var configuration = KernelConfiguration()
        configuration.memoryTableBytes = 1 << 20
        let fleet = try KernelFleet(3, machines: .scripted(Scripted.Recorder()), configuration: configuration)
        try fleet.start("big", machine: "scripted", on: [1, 2, 3])
        // Restart node 3, either with or without the cluster's state machine.
        fleet.kill(fleet[3])
        if isHalted { fleet.machinesOfNodes[fleet[3].name] = .shipped }
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("big", on: 3)?.core.leader != nil })
        try fleet.start("other", machine: "counter", on: [3])
        let other = try #require(fleet.server("other", on: 3))
        let big = try #require(fleet.server("big", on: 3))
        #expect((big.failure != nil) == isHalted)

        // Write 3 MiB to the cluster `big`, which has a healthy majority, and complete every flush.
        let leader = try #require(fleet.leader(of: "big"))
        let client = fleet.client(of: fleet[leader])
        let uid = try #require(fleet.server("big", on: leader)).uid
        for _ in 0..<3_072 {
            var command = ByteBuffer()
            Text("say " + String(repeating: "x", count: 1_000)).encode(into: &command)
            client.submit([command], to: uid)
            fleet.run(milliseconds: 5)
            for node in fleet.nodes { flush(node) }
        }
        fleet.run(milliseconds: 2_000)
        for node in fleet.nodes { flush(node) }
        let answer = fleet.client(of: fleet[3])
        let sum = answer.add(1, to: other.uid)[0]
        #expect(fleet[3].kernel.engine.entryMemory.bytes < 1 << 20)
        #expect(answer.number(sum) == 1)
    }
}
