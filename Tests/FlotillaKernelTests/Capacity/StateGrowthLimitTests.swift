import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a leader near a memory or disk limit rejects commands that add data, and accepts all other commands.
@Suite struct StateGrowthLimitTests {
    @Test func `the running voter with the least memory limits growth, and deleting frees memory`() async throws {
        let rig = try await CapacityRig(["large": "queue", "small": "kv"])
        try await rig.restart(3, memory: 2 << 20)
        try await rig.enqueue(10, to: "large")
        let last = try rig.server("large", on: 1).core.lastIndex
        let refusal = try await rig.send(CapacityRig.message, to: "large")
        #expect(
            refusal?.code == .noRoom
                && refusal?.message.contains("memory-max-bytes leaves no memory for more data on n3;") == true
        )
        #expect(try await rig.send(CapacityRig.message, to: "large", features: 0)?.code == .busy, "for an old client")
        #expect(try rig.server("large", on: 1).core.lastIndex == last)
        #expect(try await rig.send(Queue.Command.settle([1, 2]), to: "large") == nil)
        try await rig.enqueue(2, to: "large")
        rig.fleet.kill(rig.fleet[3])
        try await rig.enqueue(2, to: "large")
        try await rig.restart(3, memory: 2 << 20)
        #expect(rig.fleet[3].kernel.engine.capacity.estimator.free.memory?.freeBytes == 0)
        #expect(await rig.files.put("a", "b", of: "small"))
    }

    @Test func `a retry of an applied command gets its reply even at the memory limit`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 2 << 20)
        let client = rig.fleet.client(of: rig.fleet[1])
        client.ask(.openSession(try rig.server("c", on: 1).uid, home: nil, timeoutMilliseconds: 1_000))
        let id = try #require(rig.server("c", on: 1).machine.sessions.ids.first)
        func send(_ serial: UInt64) async throws -> FlotillaError? {
            let session = CommandPrefix.Session(id: id, serial: serial, lowestOpenSerial: 1)
            return try await rig.send(CapacityRig.message, to: "c", prefix: CommandPrefix(session: session))
        }
        for serial: UInt64 in 1...10 { #expect(try await send(serial) == nil) }
        #expect(try await send(11)?.code == .noRoom)
        #expect(try await send(10) == nil)
    }

    @Test func `high resident memory stops growth regardless of the state machines' estimates`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 2 << 20)
        rig.fleet[2].kernel.engine.measured(SystemReading(residentBytes: 1_900_000))
        await rig.files.run(milliseconds: 250)
        #expect(try await rig.send(CapacityRig.message, to: "c")?.code == .busy)
        rig.fleet[2].kernel.engine.measured(SystemReading(residentBytes: 100_000))
        await rig.files.run(milliseconds: 250)
        try await rig.enqueue(1, to: "c")
    }

    @Test func `a rejection for lack of memory is retryable while a snapshot is being written`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 2 << 20)
        try await rig.enqueue(1, to: "c")
        let kernel = rig.fleet[2].kernel
        kernel.engine.measured(SystemReading(residentBytes: 1_900_000))
        kernel.engine.takeSnapshotSoon(of: try rig.server("c", on: 2))
        // `fleet.run` executes no background jobs, so the snapshot stays in progress.
        rig.fleet.run(milliseconds: 31_000)
        #expect(try await rig.send(CapacityRig.message, to: "c")?.code == .busy)
        rig.fleet.run(milliseconds: 31_000)
        #expect(try await rig.send(CapacityRig.message, to: "c")?.code == .noRoom)
    }

    @Test func `uncommitted commands count towards the memory limit`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 8 << 20)
        try await rig.enqueue(39, to: "c")
        for node in [2, 3] { rig.fleet[node].hasPromptDisk = false }
        let client = rig.fleet.client(of: rig.fleet[1], features: Hello.noRoomFeature)
        var refusals: [FlotillaError?] = []
        for _ in 0..<3 {
            let number = client.submit([CapacityRig.encoded(CapacityRig.message)], to: try rig.server("c", on: 1).uid)[
                0]
            await rig.files.run(milliseconds: 250)
            refusals.append(client.rejections[number])
        }
        #expect(refusals.map { $0?.code } == [nil, .busy, .busy])
    }

    @Test func `a command right after a deletion is rejected with busy rather than noRoom`() async throws {
        let rig = try await CapacityRig(["c": "queue"], memory: 2 << 20)
        try await rig.enqueue(10, to: "c")
        rig.fleet.client(of: rig.fleet[1]).submit(
            [CapacityRig.encoded(Queue.Command.settle([1, 2]))], to: try rig.server("c", on: 1).uid)
        #expect(try await rig.send(CapacityRig.message, to: "c")?.code == .busy)
        try await rig.enqueue(1, to: "c")
    }

    @Test func `a tree with few keys drops its history when the node is at its memory limit`() async throws {
        let rig = try await CapacityRig(["c": "queue", "t": "tree"], memory: 2 << 20, isFounded: false)
        for bytes in [25_000, 1] {
            try await rig.send(
                Tree.Command.perform(.put(Tree.Put(Tree.Key("/a"), ByteBuffer(repeating: 0, count: bytes)))), to: "t")
        }
        try await rig.enqueue(9, to: "c")
        await rig.files.run(milliseconds: 5_000)
        let tree = try rig.server("t", on: 1)
        #expect(tree.machine.historyBytes > 25_000)
        try await rig.enqueue(1, to: "c")
        #expect(await rig.files.run { tree.machine.historyBytes < 2_000 })
    }

    @Test func `a tree drops history instead of rejecting commands with noRoom`() async throws {
        let rig = try await CapacityRig(["c": "tree"], memory: 8 << 20)
        for _ in 0..<60 {
            #expect(
                try await rig.send(Tree.Command.perform(.put(Tree.Put(Tree.Key("/a"), CapacityRig.value))), to: "c")?
                    .code
                    != .noRoom)
        }
        #expect(try rig.server("c", on: 2).counters.entriesApplied > 55)
        #expect(rig.fleet[2].kernel.engine.capacity.states.bytes < 4 << 20)
    }

    @Test func `growth needs disk space on a majority, and deleting every other value frees it`() async throws {
        let rig = try await CapacityRig(["c": "kv", "small": "kv"])
        func put(_ number: Int) async throws -> FlotillaError.Code? {
            try await rig.send(
                KeyValue.Command.put(KeyValue.Key("\(number)"), CapacityRig.value, ifIndex: nil), to: "c")?
                .code
        }
        await rig.setFreeDisk(2_000_000, on: 2)
        for number in 0..<11 { #expect(try await put(number) == nil) }
        let server = try rig.server("c", on: 2)
        rig.fleet[2].kernel.engine.logs.flush(server, through: server.applied)
        await rig.setFreeDisk(2_000_000, on: 2, 3)
        #expect(try await put(11) == .busy, "the nodes may find waste")
        await rig.files.run(milliseconds: 10_000)
        #expect(try await put(11) == .noRoom)
        #expect(await rig.files.put("a", "b", of: "small"))
        for number in [1, 3, 5, 7, 9] {
            #expect(try await rig.send(KeyValue.Command.delete(KeyValue.Key("\(number)")), to: "c") == nil)
        }
        #expect(await rig.files.run(atMost: 15_000) { server.log.storedBytes < 700_000 })
    }

    @Test func `growth is rejected if the disk would have no space for a full snapshot`() async throws {
        let rig = try await CapacityRig(["c": "queue"])
        try await rig.enqueue(30, to: "c")
        await rig.setFreeDisk(3_000_000, on: 1, 2, 3)
        #expect(try await rig.send(CapacityRig.message, to: "c")?.message.contains("disk is nearly full") == true)
    }

    @Test func `no lease expires while its leader refuses renewals`() async throws {
        let rig = try await CapacityRig(["c": "tree"])
        func leases() throws -> UInt64? {
            try rig.server("c", on: 1).machine.overview.first { $0.name == "tree_leases" }?.value
        }
        try await rig.send(Tree.Command.grant(Tree.Lease(id: 1), seconds: 2), to: "c")
        for isFull in [true, false] {
            for node in rig.fleet.nodes {
                node.status.diskFull = isFull
                rig.fleet.sync(node)
            }
            await rig.files.run(milliseconds: 6_000)
            #expect(try leases() == (isFull ? 1 : 0))
        }
    }
}
