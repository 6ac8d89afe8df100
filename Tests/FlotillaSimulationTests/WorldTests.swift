import FlotillaConsensus
import FlotillaKernel
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaSimulation

@Suite("A complete simulation")
struct WorldTests {
    private func options(_ body: (inout WorldOptions) -> Void = { _ in }) -> WorldOptions {
        var options = WorldOptions()
        options.clusters = [WorldOptions.Cluster(name: "kv0", machine: "kv", members: [0, 1, 2])]
        options.activeNanoseconds = 3_000_000_000
        body(&options)
        return options
    }

    @Test func `a simulation without faults passes with one election for each cluster and no unknown outcomes`() {
        let world = World(Plan(seed: 1, options: options()))
        #expect(world.run() == nil)
        #expect(world.report.answers > 100)
        #expect(world.report.unknown == 0)
        // The second cluster is the catalogue.
        #expect(world.report.elections == 2)
    }

    @Test func `with an access file, nodes reject the intruder's requests and serve other clients`() {
        let options = options {
            $0.hasAccessFile = true
            $0.activeNanoseconds = 15_000_000_000
        }
        let world = World(Plan(seed: 1, options: options))
        #expect(world.run() == nil)
        #expect(world.report.faults["requests of an intruder refused", default: 0] > 0)
        #expect(world.report.answers > 100)
    }

    @Test(arguments: seeds(quick: 2, full: 6))
    func `two runs with the same seed produce identical traces`(seed: UInt64) {
        var lines: [[String]] = [[], []]
        var hashes: [UInt64] = []
        for run in 0...1 {
            let world = World(Plan(seed: seed))
            world.trace.listener = { lines[run].append("\($0)") }
            #expect(world.run() == nil)
            hashes.append(world.trace.hash)
        }
        #expect(hashes[0] == hashes[1])
        #expect(lines[0] == lines[1])
        #expect(lines[0].count > 1_000)
    }

    @Test func `the majority check counts the old and new member of a move as one voter`() throws {
        let world = World(Plan(seed: 1, options: options()))
        world.begin()
        try #require(world.awaitStart())
        var members = try #require(world.leader(of: 0)).server.core.configuration
        #expect(world.hasGoodMajority(members, without: 2))

        // The configuration before the move has two voters, so it has no majority without the old member.
        members.move = ClusterConfiguration.Move(old: members.members[2].uid, new: members.members[1].uid)
        try #require(members.sharedSeat != nil)
        #expect(!world.hasGoodMajority(members, without: 2))
    }

    @Test func `runs with different seeds produce different traces`() {
        let hashes = (1...4).map { seed in
            let world = World(Plan(seed: UInt64(seed)))
            _ = world.run()
            return world.trace.hash
        }
        #expect(Set(hashes).count == 4)
    }

    @Test func `removing faults from a plan leaves its options and remaining faults unchanged`() {
        let plan = Plan(seed: 1)
        let kept: Set<Int> = [0, 2]
        #expect(plan.faults.count > 3)
        #expect(plan.keeping(kept).options == plan.options)
        #expect(plan.keeping(kept).faults == plan.faults.filter { kept.contains($0.number) })
    }

    @Test func `the permanent loss of a majority is reported as a liveness violation naming the cluster`() {
        // This test wipes two of three disks, which the fault injector would never do.
        let world = World(Plan(seed: 3, options: options()))
        world.begin()
        #expect(world.awaitStart())
        world.work()
        _ = world.advance(for: 1_000_000_000) { false }
        for number in 0...1 { world.computers[number].wipe() }
        let violation = world.settle()
        world.finish()
        #expect(violation?.rule == .liveness)
        #expect(violation?.text.contains("kv0") == true)
    }

    @Test func `clients stop using a cluster whose start was abandoned, even if it keeps running`() {
        let world = World(Plan(seed: 1, options: options()))
        defer { world.finish() }
        world.begin()
        #expect(world.awaitStart())
        world.work()
        #expect(world.advance(for: 1_000_000_000) { world.report.answers > 0 })
        let answers = world.report.answers
        world.rename(0, attempt: 1)
        world.wait(1_000_000_000)
        #expect(world.violation == nil && world.report.answers == answers)
    }

    @Test func `the shrinker reduces a failing plan to the faults that cause the failure`() {
        let options = options { $0.activeNanoseconds = 2_000_000_000 }
        let faults: [Fault] = [
            .reset(0, 1), .wallJump(1, by: 5_000_000_000), .pause(.node(0), for: 100_000_000), .reset(1, 2),
        ]
        let plan = Plan(seed: 4, options: options, faults: faults, times: [1_000, 2_000, 3_000, 4_000])
        var tries: [[Int]] = []
        var shrinker = Shrinker(plan) { candidate in
            tries.append(candidate.faults.map(\.number))
            return candidate.faults.contains { $0.number == 2 }
        }
        #expect(shrinker.shrink().faults.map(\.number) == [2])
        #expect(tries.count < 10)
    }
}
