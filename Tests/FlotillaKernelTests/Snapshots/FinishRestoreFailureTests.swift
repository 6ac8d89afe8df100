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

/// A state machine that can reject a snapshot in `finishRestore`, after it has accepted all of the snapshot's parts.
private struct Strict: StateMachine {
    let refuses: Bool
    var told: [String] = []

    init(refuses: Bool) { self.refuses = refuses }
    init(configuration: MachineConfiguration) { self.init(refuses: false) }

    mutating func apply(_ command: Text, at context: ApplyContext, effects: inout Effects) -> Text {
        told.append(command.text)
        return "done"
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Text { Text(told.joined(separator: " ")) }

    func snapshot() -> StateSnapshot? {
        let pieces = told.map { text in
            var piece = ByteBuffer()
            Text(text).encode(into: &piece)
            return piece
        }
        return StateSnapshot(from: pieces[...]) { $0.popFirst() }
    }

    mutating func restore(_ piece: ByteBuffer) throws(WireError) { told.append(try Text(wholePiece: piece).text) }

    mutating func finishRestore() throws(WireError) {
        if refuses { throw WireError(.malformed, "the pieces do not fit together") }
    }

    static func registry(refuses: Bool) -> MachineRegistry {
        var registry = MachineRegistry.shipped
        registry.register("strict") { _ in MachineHost(Strict(refuses: refuses)) }
        return registry
    }
}

/// Tests state machines that reject a snapshot only after the whole snapshot has been read.
@Suite struct FinishRestoreFailureTests {
    private func put(_ text: String, _ fleet: KernelFleet, _ files: FleetFiles) async throws -> Bool {
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        var command = ByteBuffer()
        Text(text).encode(into: &command)
        let number = client.submit([command], to: fleet.server("c", on: leader)!.uid)[0]
        return await files.run(atMost: 2_000) { client.results[number] != nil }
    }

    private func ask(_ number: Int, _ fleet: KernelFleet, _ files: FleetFiles) async throws -> String {
        let client = fleet.client(of: fleet[number])
        let asked = client.query(try #require(fleet.server("c", on: number)).uid, .consistent)
        _ = await files.run(atMost: 3_000) { client.results[asked] != nil || client.rejections[asked] != nil }
        if let error = client.rejections[asked] { return "\(error.code)" }
        return try client.results[asked].map { try Text(wholePiece: $0.reply).text } ?? "no answer"
    }

    /// The cluster has a single member, which restores its own snapshot after a restart.
    @Test func `a member halts if its state machine rejects the snapshot in finishRestore`() async throws {
        let fleet = try KernelFleet(1, machines: Strict.registry(refuses: false))
        try fleet.start("c", machine: "strict", on: [1])
        let files = try await FleetFiles(fleet)
        #expect(try await put("first", fleet, files))
        await files.snapshot(on: 1)
        #expect(try await put("second", fleet, files))
        await files.run(milliseconds: 1_500)
        fleet.kill(fleet[1])
        fleet.machinesOfNodes[fleet[1].name] = Strict.registry(refuses: true)
        try await files.restart(1)
        await files.run(milliseconds: 3_000)
        let answer = try await ask(1, fleet, files)
        #expect(fleet.server("c", on: 1)?.failure != nil)
        #expect(answer == "halted" || answer == "first second", "it says \(answer)")
    }

    /// A lagging follower receives the leader's snapshot, which its state machine rejects in `finishRestore`.
    @Test func `a member still stores entries after its state machine rejects a received snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, machines: Strict.registry(refuses: false), configuration: configuration)
        try fleet.start("c", machine: "strict", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        #expect(try await put("first", fleet, files))
        await files.run(milliseconds: 1_500)
        fleet.kill(fleet[behind])
        #expect(try await put("second", fleet, files))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        fleet.machinesOfNodes[fleet[behind].name] = Strict.registry(refuses: true)
        try await files.restart(behind)
        await files.run(milliseconds: 20_000)
        let server = try #require(fleet.server("c", on: behind))
        #expect(server.failure != nil)
        #expect(
            !server.log.work.isWritingSegments && !server.log.work.isWritingSnapshot && !server.log.work.isInstalling)
        #expect(server.core.lastIndex == fleet.server("c", on: leader)?.core.lastIndex)
    }
}
