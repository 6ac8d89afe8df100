import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct FrozenCopyTests {
    private func freeze(_ restore: StagedRestore, others: [Int] = []) throws {
        var decision = restore.decision(others: others)
        decision.isFrozen = true
        try #require(restore.decide(decision) == .done)
    }

    @Test func `a frozen copy answers queries and rejects commands until it is unfrozen, also after a restart`() throws
    {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 200)
        let restore = try StagedRestore(on: 1, of: fleet)
        try freeze(restore, others: [2, 3])
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        try #require(fleet.run { fleet.server("c", on: 1) != nil })
        let client = fleet.client(of: fleet[1])
        for consistency in [QueryConsistency.consistent, .leader, .local] {
            #expect(client.number(client.query(restore.uid, consistency)) == 1_000)
        }
        #expect(client.rejection(client.add(1, to: restore.uid)[0])?.message.contains("cluster unfreeze c") == true)
        #expect(fleet[1].kernel.duties(of: fleet[1].id).isEmpty, "a node is ready although its copy has no leader")
        #expect(fleet.ask(.unfreeze(restore.uid), at: 1) == .done)
        #expect(fleet.run { fleet.voters().count == 3 })
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 1_001)
    }

    @Test func `no handler is called for the entries of a backup, and a frozen copy can be deleted`() throws {
        let fleet = try KernelFleet(1, machines: .scripted(Scripted.Recorder()))
        let restore = try StagedRestore(total: nil, machine: "scripted", on: 1, of: fleet)
        try restore.upload(
            ["callon n1 hello", "call hello", "lead call hello"].map { text in
                var command = ByteBuffer()
                Text(text).encode(into: &command)
                return command
            })
        try freeze(restore)
        fleet.run(milliseconds: 5_000)
        #expect(fleet[1].calls.isEmpty && fleet[1].kernel.overview().restores.map(\.state) == ["frozen"])
        #expect(fleet.ask(.deleteCluster(restore.uid, timeoutMilliseconds: 1_000), at: 1) == .done)
        #expect(restore.server == nil && fleet[1].restores == [:])
    }
}

extension ClientRequest {
    fileprivate static func unfreeze(_ uid: ServerUID) -> Self { .archive(.unfreeze(uid, timeoutMilliseconds: 5_000)) }
}
