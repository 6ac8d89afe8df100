import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct SnapshotRetryTests {
    /// A sum that cannot be encoded while it is odd, and that provides no snapshot while it is negative.
    private struct EvenSum: StateMachine {
        struct OddSum: Error {}
        var sum: Int64 = 0

        init(configuration: MachineConfiguration) {}

        mutating func apply(_ amount: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
            sum += amount
            return sum
        }

        func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }

        func snapshot() -> StateSnapshot? {
            guard sum >= 0 else { return nil }
            return sum.isMultiple(of: 2) ? StateSnapshot(of: sum) : StateSnapshot(from: 0) { _ in throw OddSum() }
        }

        mutating func restore(_ piece: ByteBuffer) throws(WireError) { sum = try Int64(wholePiece: piece) }
    }

    private struct Rig {
        let fleet: KernelFleet
        let files: FleetFiles
        let leader: Int
        /// The node of the member under test. The member is a follower, because the periodic checks normally skip idle
        /// followers.
        let node: KernelFleet.Node
        let server: HostedServer
        let client: TestClient

        init() async throws {
            var machines = MachineRegistry.shipped
            machines.register(EvenSum.self, as: "even")
            fleet = try KernelFleet(3, machines: machines)
            try fleet.start("c", machine: "even", on: [1, 2, 3])
            files = try await FleetFiles(fleet)
            leader = try #require(fleet.leader(of: "c"))
            node = fleet[leader % 3 + 1]
            server = try #require(fleet.server("c", on: leader % 3 + 1))
            client = fleet.client(of: node)
        }

        func add(_ amount: Int64) throws {
            let leading = try #require(fleet.server("c", on: leader))
            _ = fleet.client(of: fleet[leader]).add(amount, to: leading.uid)
            try #require(fleet.run { server.applied == leading.applied })
        }

        /// Requests a snapshot, and returns the error message or "done".
        func snapshot() async -> String {
            let ticket = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
            _ = await files.run(atMost: 500) { client.response(ticket) != nil }
            switch client.response(ticket) {
            case .done?: return "done"
            case .error(let error)?: return error.message
            default: return "no response"
            }
        }

        /// The values of the node's `failing_snapshots` metric and the member's `snapshot_failing` metric.
        var failing: [UInt64] {
            let overview = node.kernel.overview()
            return (overview.values + overview.servers.flatMap(\.values))
                .filter { ["failing_snapshots", "snapshot_failing"].contains($0.name) }.map(\.value)
        }
    }

    @Test func `a failing snapshot is reported, and is retried without a request`() async throws {
        let rig = try await Rig()
        try rig.add(1)
        #expect(await rig.snapshot().contains("OddSum"))
        await rig.files.run(milliseconds: 11_000)
        #expect(rig.failing == [1, 1])
        #expect(rig.node.kernel.overview().servers.first?.note.contains("OddSum") == true)
        #expect(rig.node.events.count { if case .engine(.snapshotFailed) = $0 { true } else { false } } == 1)

        try rig.add(1)
        let repaired = rig.server.applied
        #expect(await rig.files.run { rig.server.log.floorIndex >= repaired })
        #expect(rig.failing == [0, 0])
        #expect(rig.node.kernel.overview().servers.first?.note == "")
    }

    @Test func `a log that cannot be compacted stops growing before the disk is full`() async throws {
        let rig = try await Rig()
        let (node, leading) = (rig.fleet[rig.leader], try #require(rig.fleet.server("c", on: rig.leader)))
        let client = rig.fleet.client(of: node)
        try rig.add(1)
        _ = client.ask(.takeSnapshot(leading.uid, timeoutMilliseconds: 5_000))
        let sent = client.submit(Array(repeating: TestClient.addition(2), count: 1_000), to: leading.uid)
        try #require(await rig.files.run { leading.snapshotRetry.hasMachineFault && client.number(sent[999]) != nil })
        func rejection(withFreeBytes free: Int) async -> FlotillaError? {
            node.kernel.engine.measured(SystemReading(disk: (0, free)))
            await rig.files.run(milliseconds: 2_000)
            let number = client.submit([TestClient.addition(2)], to: leading.uid)[0]
            await rig.files.run(milliseconds: 100)
            return client.rejection(number)
        }
        let error = await rejection(withFreeBytes: 100_000)
        #expect(error?.code == .busy && error?.message.contains("OddSum") == true, "\(String(describing: error))")
        #expect(await rejection(withFreeBytes: 1 << 40) == nil)
    }

    @Test func `a requested snapshot does not wait for the pause after a failed snapshot`() async throws {
        let rig = try await Rig()
        try rig.add(1)
        for _ in 1...5 { #expect(await rig.snapshot().contains("OddSum")) }
        try rig.add(1)
        #expect(await rig.snapshot() == "done")
    }

    @Test func `a request for a later state survives the failure of an earlier snapshot`() async throws {
        let rig = try await Rig()
        try rig.add(1)
        _ = rig.client.ask(.takeSnapshot(rig.server.uid, timeoutMilliseconds: 5_000))
        try rig.add(1)
        try #require(rig.server.log.work.isWritingSnapshot)
        #expect(await rig.snapshot() == "done")
    }

    @Test func `a nil snapshot is a fault only if the state machine provided a snapshot before`() async throws {
        let rig = try await Rig()
        try rig.add(-2)
        #expect(await rig.snapshot().contains("does not support snapshots"))
        #expect(rig.failing == [0, 0])
        try rig.add(2)
        #expect(await rig.snapshot() == "done")
        try rig.add(-2)
        #expect(await rig.snapshot().contains("returned nil"))
        #expect(rig.failing == [1, 1])
    }

    @Test func `the pause after each failed snapshot doubles, up to 256 seconds`() {
        var retry = SnapshotRetry()
        let start = Instant(nanoseconds: 0)
        let pauses = (1...10).map { _ in
            retry.endPause()
            retry.recordFailure(.machine(reason: "too deep"), at: start)
            retry.recordFailure(.machine(reason: "a request failed too"), at: start + .seconds(1))
            return (0...300).first { retry.isDue(at: start + .seconds($0)) }
        }
        #expect(pauses == [1, 2, 4, 8, 16, 32, 64, 128, 256, 256])
    }

    @Test func `after a full disk, even a requested snapshot waits for the pause`() {
        var retry = SnapshotRetry()
        retry.recordFailure(.diskFull, at: Instant(nanoseconds: 0))
        #expect(!retry.allowsAttempt(isRequested: true))
        retry.endPause()
        #expect(retry.allowsAttempt(isRequested: false))
        #expect(retry.fault == "the disk is full")
    }
}
