import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that the kernel attributes every call into an application's state machine to its member.
@Suite struct GatedCallTests {
    private struct Spy: StateMachine {
        typealias Aux = Int
        static let log = Mutex<(gate: MachineGate?, calls: [String: Set<MachineCall?>])>((nil, [:]))

        static func note(_ name: String) {
            log.withLock { log in _ = log.calls[name, default: []].insert(log.gate?.runningCalls.first?.kind) }
        }

        init(configuration: MachineConfiguration) { Self.note("init") }

        static func makeAux(configuration: MachineConfiguration) -> Int { 0 }

        static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool {
            note("recognizes")
            return false
        }

        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
            Self.note("apply")
            return command
        }

        func answer(_ query: Nothing, at context: QueryContext) -> Int64 {
            Self.note("answer")
            return 0
        }

        func entered(_ role: MachineRole, effects: inout Effects) { Self.note("entered") }

        func tick(at time: LeaderTime, effects: inout Effects) { Self.note("tick") }

        func handle(
            _ event: AuxEvent<Nothing>, aux: inout Int, at context: AuxContext, effects: inout Effects
        ) -> Nothing? {
            Self.note("aux")
            return nil
        }

        var overview: [NamedValue] {
            Self.note("overview")
            return []
        }

        var estimatedLiveBytes: Int? {
            Self.note("estimate")
            return nil
        }

        var estimatedMemoryBytes: Int? { estimatedLiveBytes }

        func snapshot() -> StateSnapshot? {
            Self.note("snapshot")
            return nil
        }
    }

    @Test func `each call is recorded with its kind`() throws {
        let fleet = try KernelFleet(1, machines: .shipped(and: Spy.self))
        Spy.log.withLock { [gate = fleet[1].kernel.engine.gate] in $0.gate = gate }
        try fleet.start("c", machine: "Spy", on: [1])
        let (client, uid) = (fleet.client(of: fleet[1]), try #require(fleet.server("c", on: 1)).uid)
        var command = ByteBuffer()
        Int64(1).encode(into: &command)
        _ = client.submit([command], to: uid)
        _ = client.query(uid, .consistent)
        _ = client.ask(.overview(after: nil, limit: 0))
        _ = client.ask(.takeSnapshot(uid, timeoutMilliseconds: 1_000))
        fleet.run(milliseconds: 2_500)
        let expected: [String: Set<MachineCall?>] = [
            "init": [.initialization], "recognizes": [.commandDecoding], "apply": [.apply], "answer": [.query],
            "entered": [.notification], "tick": [.tick], "aux": [.aux], "overview": [.statistics],
            "estimate": [.statistics], "snapshot": [.freeze],
        ]
        #expect(Spy.log.withLock { $0.calls } == expected)
        #expect(fleet[1].kernel.engine.gate.runningCalls.isEmpty)
    }
}
