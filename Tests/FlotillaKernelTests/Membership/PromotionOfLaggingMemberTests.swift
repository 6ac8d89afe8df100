import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the promotion of lagging non-voters to voters.
@Suite struct PromotionOfLaggingMemberTests {
    /// A client asks to promote a non-voter that is lagging or stopped, in a cluster with a single voter.
    @Test(arguments: [false, true])
    func `a lagging member is not promoted, so it cannot block commits`(isStopped: Bool) throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let first = client.ask(
            .changeMembers(server.uid, .add(on: fleet[2].name, .nonVoter), waits: true, timeoutMilliseconds: 5_000))
        #expect(fleet.run { client.response(first) != nil })
        #expect(fleet.run { server.core.peerOverview.contains { $0.match == server.core.lastIndex } })
        if isStopped {
            #expect(fleet[2].kernel.stopServer(of: try ClusterName("c")) == nil)
        } else {
            // Stall the disk to simulate a member that lags by gigabytes.
            fleet[2].hasPromptDisk = false
        }
        fleet.run(milliseconds: 100)
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        client.ask(
            .changeMembers(server.uid, .add(on: fleet[2].name, .voter), waits: true, timeoutMilliseconds: 5_000))
        let command = client.add(1, to: server.uid)[0]
        fleet.run(milliseconds: 8_000)
        let last = client.add(1, to: server.uid)[0]
        fleet.run(milliseconds: 1_000)
        #expect(client.number(command) == 2)
        #expect(client.number(last) == 3)
    }

    /// Two settings that each allow 100 entries in flight, the first limited by entry count and the second by bytes.
    private static let windows: [RaftSettings] = {
        let bytes = 100 * (EntryHeader.byteCount + CommandPrefix.shortByteCount + 8)
        return [
            RaftSettings(followerWindowEntries: 100), RaftSettings(appendBytes: bytes, followerWindowBytes: bytes),
        ]
    }()

    /// A member joins a single-member cluster and lags by 20,000 entries. The member can receive 1,000 entries per
    /// second, while clients write 500 entries per second.
    @Test(arguments: windows)
    func `commands are not delayed when a new member is promoted to voter`(window: RaftSettings) throws {
        var configuration = KernelConfiguration()
        configuration.raft = window
        let fleet = try KernelFleet(2, configuration: configuration)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        for _ in 0..<20 {
            client.submit(Array(repeating: TestClient.addition(1), count: 1_000), to: server.uid)
            fleet.run(milliseconds: 10)
        }
        fleet.delay = { _, _ in Duration.milliseconds(50) }
        fleet.run(milliseconds: 500)
        client.ask(
            .changeMembers(
                server.uid, .add(on: fleet[2].name, .promotable(target: .zero)), waits: false,
                timeoutMilliseconds: 5_000))
        func passed(since instant: Instant) -> Int { Int((fleet.now.nanoseconds - instant.nanoseconds) / 1_000_000) }
        var open: [(number: UInt64, at: Instant)] = []
        var (worst, refused) = (0, 0)
        for _ in 0..<6_000 {
            let number = client.submit(Array(repeating: TestClient.addition(1), count: 5), to: server.uid)[4]
            open.append((number, fleet.now))
            fleet.run(milliseconds: 10)
            while let first = open.first, client.number(first.number) != nil || client.rejection(first.number) != nil {
                if client.rejection(first.number) != nil { refused += 5 }
                open.removeFirst()
            }
            if let first = open.first { worst = max(worst, passed(since: first.at)) }
        }
        #expect(server.core.configuration.voters.count == 2)
        #expect(worst < 2_000)
        #expect(refused == 0)
    }
}
