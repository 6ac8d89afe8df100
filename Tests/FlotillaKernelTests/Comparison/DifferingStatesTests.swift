import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the detection of members whose states have diverged although their replies are equal.
@Suite struct DifferingStatesTests {
    private func put(_ key: String, _ value: String) -> KeyValue.Command {
        .put(KeyValue.Key(key), ByteBuffer(string: value), ifIndex: nil)
    }

    /// Runs the jobs that compute checksums of states.
    private func sumUpStates(in fleet: KernelFleet) throws -> Int {
        var count = 0
        for node in fleet.nodes {
            let jobs = node.jobs
            node.jobs = []
            for job in jobs {
                guard case .sumUp(let state) = job.work else { continue }
                var checksum: UInt32 = 0
                while let piece = try state.pieces() {
                    checksum = piece.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: checksum) }
                }
                node.kernel.engine.jobEnded(
                    StorageOutcome(
                        number: job.number, server: job.server, result: .success(.summedUp(checksum, bytes: 0))))
                count += 1
            }
        }
        fleet.settle()
        return count
    }

    @Test(arguments: [false, true]) func `states are compared after the entry that the leader has chosen`(
        isSpoilt: Bool
    ) throws {
        var configuration = KernelConfiguration()
        configuration.comparedEntries = 4
        configuration.comparedStateInterval = 8
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        fleet.run(milliseconds: 300)
        let leader = try #require(fleet.leader(of: "c"))
        let follower = leader % 3 + 1
        let client = fleet.client(of: fleet[leader])
        let server = try #require(fleet.server("c", on: leader))
        func write(_ count: Int) {
            for number in 0..<count {
                var command = ByteBuffer()
                put("key \(number % 3)", "value").encode(into: &command)
                client.submit([command], to: server.uid)
            }
        }
        write(4)
        let hurt = try #require(fleet.server("c", on: follower))
        // Corrupt a key that no later command uses, so that the replies stay equal.
        if isSpoilt { try hurt.spoil(with: put("another", "value")) }
        write(4)
        #expect(server.comparison.nextState == 40)
        write(40)
        #expect(try sumUpStates(in: fleet) == 3)
        #expect((hurt.failure != nil) == isSpoilt)
        let found = fleet[leader].events.compactMap { event in
            if case .engine(.membersDiffer(let difference)) = event { difference } else { nil }
        }
        #expect(found.map(\.last) == (isSpoilt ? [40] : []) && found.allSatisfy(\.isOfState))
        fleet.run(milliseconds: 100)
        for number in 1...3 { #expect(fleet.server("c", on: number)?.comparison.open.isEmpty ?? false) }
    }

    @Test(arguments: [false, true], [false, true])
    func `a cluster with few entries is compared soon, and is not compared again while idle`(
        isSpoilt: Bool, goesOn: Bool
    ) throws {
        var machines = MachineRegistry()
        machines.register(KeyValue.self, as: "own")
        // The diverged member keeps running, so that the number of comparisons does not depend on its repair.
        var configuration = KernelConfiguration()
        configuration.haltDiffering = .none
        let fleet = try KernelFleet(3, machines: machines, configuration: configuration)
        try fleet.start("c", machine: "own", on: [1, 2, 3])
        fleet.run(milliseconds: 300)
        let leader = try #require(fleet.leader(of: "c"))
        let (client, server) = (fleet.client(of: fleet[leader]), try #require(fleet.server("c", on: leader)))
        if isSpoilt { try fleet.server("c", on: leader % 3 + 1)?.spoil(with: put("another", "value")) }
        var command = ByteBuffer()
        put("key", "value").encode(into: &command)
        for _ in 0..<25 {
            if goesOn { client.submit([command], to: server.uid) }
            fleet.run(milliseconds: 1_000)
        }
        #expect(try sumUpStates(in: fleet) == 3)
        #expect(server.counters.differences == (isSpoilt ? 1 : 0))
        fleet.run(milliseconds: 60_000)
        #expect(try sumUpStates(in: fleet) == (goesOn ? 3 : 0))
    }

    @Test(arguments: [(100, 1, 20), (100, 10_240, 20), (1 << 20, 1, 64), (1 << 20, 1_000, 2_000)])
    func `large states and many clusters are compared less often`(bytes: Int, servers: Int, seconds: Int) {
        var schedule = ComparisonSchedule()
        var turns = ComparisonTurns()
        schedule.note(stateBytes: bytes)
        let due = (0...5_000).filter {
            schedule.isDue(
                through: 1, snapshotBytes: 0, servers: servers, &turns, at: Instant(nanoseconds: 0) + .seconds($0))
        }
        #expect(due == [seconds])
    }

    @Test(arguments: [(10, 5), (10_000, 300)]) func `comparisons that are due together are staggered`(
        servers: Int, seconds: Int
    ) {
        var turns = ComparisonTurns()
        let now = Instant(nanoseconds: 1)
        #expect((0...servers).map { _ in turns.reserve(among: servers, at: now) }.last == now + .seconds(seconds))
    }

    @Test func `replies are still compared after a member's checksum starts in the middle of a range`() throws {
        var machines = MachineRegistry()
        machines.register(Counter.self, as: "own")
        let fleet = try KernelFleet(2, machines: machines)
        try fleet.start("c", machine: "own", on: [1, 2])
        fleet.run(milliseconds: 300)
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        server.comparison.replies.end()
        try server.spoil(with: Counter.Command(amount: 7))
        var command = ByteBuffer()
        Counter.Command(amount: 1).encode(into: &command)
        for differences in [0, 1] as [UInt64] {
            fleet.client(of: fleet[leader]).submit([command], to: server.uid)
            fleet.run(milliseconds: 25_000)
            #expect(server.counters.differences == differences)
        }
    }
}
