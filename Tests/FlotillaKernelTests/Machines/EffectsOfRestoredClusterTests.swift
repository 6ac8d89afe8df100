import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// Tests a cluster that is restored from archived entries whose effects are addressed to a node with the same name as
/// the restoring node.
@Suite struct EffectsOfRestoredClusterTests {
    private static let uid = ServerUID(high: 50, low: 50)

    @Test func `the effects of entries restored from an archive are not executed again`() throws {
        let fleet = try KernelFleet(1, machines: .scripted(Scripted.Recorder()))
        let client = fleet.client(of: fleet[1])
        let request = ArchiveRequest.RestoreServer(
            cluster: ClusterID(high: 60, low: 60), name: try ClusterName("r"), uid: Self.uid, machine: "scripted",
            machineConfiguration: ByteBuffer(), timeoutMilliseconds: 1_000)
        #expect(client.response(client.ask(.archive(.restoreServer(request)))) == .done)
        let server = try #require(fleet.server("r", on: 1))

        var entries = ByteBuffer()
        var noop = ByteBuffer()
        noop.writeLittle(UInt32(0))
        entries.writeEntry(.noop, noop, at: 1, 7, time: 5)
        for (index, text) in [(LogIndex(2), "callon n1 hello"), (LogIndex(3), "call hello"), (LogIndex(4), "say x")] {
            var body = ByteBuffer(bytes: [0, 0, 0, 0])
            Text(text).encode(into: &body)
            entries.writeEntry(.command, body, at: index, 7, time: 5)
        }
        var member = server.creation.initial.members[0]
        member.role = .voter
        var vote = ByteBuffer()
        ClusterConfiguration(members: [member]).encode(into: &vote)
        var last = ByteBuffer()
        last.writeEntry(.configuration, vote, at: 5, 7, time: 5)
        for part in [entries, last] {
            let sent = client.ask(.archive(.restoreEntries(Self.uid, part, timeoutMilliseconds: 1_000)))
            #expect(client.response(sent) == .done)
            fleet.run(milliseconds: 500)
        }
        #expect(fleet.run { fleet.leader(of: "r") == 1 })
        fleet.run(milliseconds: 1_000)
        #expect(server.applied >= 5)
        #expect(fleet[1].calls.isEmpty, "the handler is called for an entry of the old cluster")
    }
}
