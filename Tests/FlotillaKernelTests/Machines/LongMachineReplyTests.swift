import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// A value whose encoding consists of `count` arbitrary bytes.
private struct Bytes: WireCodable {
    var count: Int
    init(_ count: Int) { self.count = count }
    init(from reader: inout WireReader) throws(WireError) { count = reader.remaining }
    func encode(into buffer: inout ByteBuffer) { buffer.writeRepeatingByte(1, count: count) }
}

/// A state machine whose replies exceed the size that a client accepts. The exception is a command within a session,
/// which gets a short reply and appends another command whose oversized reply is addressed to the session.
private struct Wordy: StateMachine {
    typealias Aux = Int
    typealias AuxReply = Bytes

    private static let tooLong = Bytes(Limits.commandBytesMax + 1)

    init(configuration: MachineConfiguration) {}
    static func makeAux(configuration: MachineConfiguration) -> Int { 0 }

    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Bytes {
        guard let session = context.session else { return Self.tooLong }
        effects.append(command, reply: .notify(session, correlation: 7))
        return Bytes(1)
    }

    func handle(
        _ event: AuxEvent<Nothing>, aux: inout Int, at context: AuxContext, effects: inout Effects
    ) -> Bytes? {
        if case .call = event { Self.tooLong } else { nil }
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { 0 }
}

/// Tests that oversized replies are never sent, because a client that receives an oversized frame closes its connection
/// and fails all of its open requests.
@Suite struct LongMachineReplyTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        var machines = MachineRegistry()
        machines.register(Wordy.self, as: "wordy")
        fleet = try KernelFleet(1, machines: machines)
        try fleet.start("c", machine: "wordy", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
    }

    @Test func `an oversized reply from the auxiliary state is replaced with an error`() {
        let response = client.response(client.ask(.auxCommand(server.uid, ByteBuffer(), .ask)))
        guard case .error(let error)? = response else {
            Issue.record("\(response == nil ? "nothing that a client can read" : "another response")")
            return
        }
        #expect(error.code == .replyGone)
    }

    @Test func `an oversized reply to a command that the state machine appended is dropped and logged`() throws {
        let opened = client.response(client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let session)? = opened else {
            Issue.record("\(String(describing: opened))")
            return
        }
        let place = CommandPrefix.Session(id: session.id, serial: 1, lowestOpenSerial: 1)
        let number = client.submit([TestClient.addition(1)], prefix: CommandPrefix(session: place), to: server.uid)[0]
        #expect(client.results[number] != nil)
        #expect(server.applied == server.core.lastIndex)
        #expect(client.events.isEmpty)
        #expect(fleet[1].events.contains { if case .engine(.effectDropped) = $0 { true } else { false } })
    }
}
