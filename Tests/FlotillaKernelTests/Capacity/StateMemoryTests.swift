import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a state machine that does not fit into memory halts only its member, and not the node.
@Suite struct StateMemoryTests {
    @Test(arguments: [false, true])
    func `a node over its memory limit starts, and a halted member resumes later`(hasSnapshots: Bool) async throws {
        let rig = try await CapacityRig(["a": "queue", "b": "queue"])
        try await rig.enqueue(9, to: "a")
        try await rig.enqueue(8, to: "b")
        for name in hasSnapshots ? ["a", "b"] : [] { await rig.files.snapshot(on: 3, of: name) }
        try await rig.restart(3, memory: 2 << 20)
        let halted = try ["a", "b"].filter {
            try rig.server($0, on: 3).failure?.message.contains("memory-max-bytes") == true
        }
        try #require(halted.count == 1 && (!hasSnapshots || halted == ["a"]))
        let other = halted == ["a"] ? "b" : "a"
        #expect(rig.fleet[3].kernel.engine.capacity.states.bytes < 1 << 20)
        #expect(try await rig.send(CapacityRig.message, to: other) == nil, "a halted member blocks nobody")
        try await rig.send(Queue.Command.settle(Array(1...10)), to: other)
        let last = try rig.server(halted[0], on: 1).applied
        #expect(await rig.files.run { rig.fleet.server(halted[0], on: 3)?.failure == nil })
        await rig.files.run(milliseconds: 1_000)
        let resumed = try rig.server(halted[0], on: 3)
        #expect(resumed.failure == nil && resumed.applied == last && resumed.liveBytes > 800_000)
    }

    @Test func `a member halted for lack of memory is replaced once the cluster's data shrinks`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 64 << 20, logTail: 1_000)
        try await rig.enqueue(15, to: "c")
        try await rig.restart(3, memory: 2 << 20)
        try #require(rig.server("c", on: 3).failure != nil)
        let old = try rig.server("c", on: 3)
        await rig.files.run(milliseconds: 20_000)
        #expect(try rig.server("c", on: 1).core.configuration.isVoter(old.uid), "no replacement would fit")
        try await rig.send(Queue.Command.settle(Array(1...14)), to: "c")
        #expect(await rig.files.run(atMost: 20_000) { rig.fleet.server("c", on: 3)?.counters.snapshotsInstalled == 1 })
        #expect(try rig.server("c", on: 3).failure == nil)
    }

    @Test func `a tree drops history so that a halted member fits`() async throws {
        let rig = try await CapacityRig(["c": "queue", "t": "tree"], memory: 64 << 20)
        for _ in 0..<7 {
            try await rig.send(Tree.Command.perform(.put(Tree.Put(Tree.Key("/a"), CapacityRig.value))), to: "t")
        }
        try await rig.restart(3, memory: 2 << 20)
        rig.fleet[3].kernel.engine.haltForMemory(try rig.server("c", on: 3), needing: 900_000)
        #expect(await rig.files.run(atMost: 30_000) { rig.fleet.server("c", on: 3).map { $0.failure == nil } == true })
        #expect(try rig.server("t", on: 3).machine.historyBytes < 400_000)
    }

    @Test func `a tree drops history when the resident memory is near the limit`() async throws {
        let rig = try await CapacityRig(["t": "tree"], memory: 4 << 20)
        for _ in 0..<7 {
            try await rig.send(Tree.Command.perform(.put(Tree.Put(Tree.Key("/a"), CapacityRig.value))), to: "t")
        }
        let tree = try rig.server("t", on: 3)
        try #require(tree.machine.historyBytes > 500_000)
        rig.fleet[3].kernel.engine.measured(SystemReading(residentBytes: 3_850_000))
        #expect(await rig.files.run { tree.machine.historyBytes < 200_000 })
    }

    @Test func `deleting data allows growth again, although the freed heap stays resident`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 8 << 20)
        try await rig.enqueue(30, to: "c")
        rig.fleet[1].kernel.engine.measured(SystemReading(residentBytes: 7_300_000))
        await rig.files.run(milliseconds: 250)
        #expect(try await rig.send(CapacityRig.message, to: "c") != nil)
        try await rig.send(Queue.Command.settle(Array(1...20)), to: "c")
        try await rig.enqueue(1, to: "c")
    }

    @Test func `a restart fits into memory after one cluster has shrunk and another has grown`() async throws {
        let rig = try await CapacityRig(["a": "queue", "b": "queue"], memory: 2 << 20)
        try await rig.enqueue(10, to: "a")
        await rig.files.snapshot(on: 3, of: "a")
        try await rig.send(Queue.Command.settle(Array(1...10)), to: "a")
        for _ in 0..<20 { try await rig.send(CapacityRig.message, to: "b") }
        await rig.files.snapshot(on: 3, of: "b")
        try await rig.restart(3, memory: 2 << 20)
        #expect(try rig.server("a", on: 3).failure == nil && rig.server("b", on: 3).liveBytes > 1_000_000)
    }

    @Test func `a snapshot is installed even if it would not fit into memory next to the old state`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 2 << 20, isFounded: false)
        try await rig.enqueue(9, to: "c")
        for other in [1, 2] { rig.fleet.cut(rig.fleet[other], rig.fleet[3]) }
        try await rig.enqueue(1, to: "c")
        await rig.files.snapshot(on: 1)
        rig.fleet.heal()
        let server = try rig.server("c", on: 3)
        #expect(await rig.files.run { server.counters.snapshotsInstalled == 1 })
        #expect(server.failure == nil && server.liveBytes > 1_000_000)
        try rig.fleet[3].kernel.deleteServer(server)
        #expect(
            rig.fleet[3].kernel.engine.capacity.states.bytes == 0
                && rig.fleet[3].kernel.engine.capacity.restores?.claimedBytes == 0)
    }

    @Test func `a node is not eligible for a member that would not fit into its memory`() async throws {
        let rig = try await CapacityRig([:])
        try await rig.restart(3, memory: 1 << 20)
        try rig.fleet.start("c", machine: "queue", on: [1, 2])
        for fits in [true, false] {
            try await rig.enqueue(4, to: "c")
            let kernel = rig.fleet[1].kernel
            let verdict = kernel.eligibility(for: .addition, in: try rig.server("c", on: 1))
                .verdict(on: kernel.facts(about: rig.fleet[3].id, named: rig.fleet[3].name))
            #expect(verdict.obstacle == (fits ? nil : .lacks(.memory)))
        }
    }
}
