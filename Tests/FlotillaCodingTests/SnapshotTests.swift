import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests splitting a `CodableMachine` into snapshot chunks, and restoring it from the chunks.
@Suite struct SnapshotTests {
    private struct Register: CodableMachine {
        var names: [Int: String] = [:]
        /// If `true`, the state can be encoded, but decoding it throws.
        var isBroken = false

        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) -> Bool { true }
        func answer(_ number: Int, at context: QueryContext) -> String? { names[number] }

        private enum Keys: CodingKey {
            case names
            case isBroken
        }
        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Keys.self)
            names = try fields.decode([Int: String].self, forKey: .names)
            if try fields.decode(Bool.self, forKey: .isBroken) { throw WireError(.malformed, "it is broken") }
        }
        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: Keys.self)
            try fields.encode(names, forKey: .names)
            try fields.encode(isBroken, forKey: .isBroken)
        }
    }

    private let configuration: MachineConfiguration
    private let registry: MachineRegistry

    init() throws {
        configuration = MachineConfiguration(cluster: try ClusterName("test"))
        var registry = MachineRegistry()
        registry.register(Register.self, as: "register")
        self.registry = registry
    }

    private func pieces(of machine: Register) throws -> [ByteBuffer] {
        let snapshot = try #require(MachineHost(machine).freeze())
        var pieces: [ByteBuffer] = []
        while let piece = try snapshot.next() { pieces.append(piece) }
        return pieces
    }

    private func restore(_ pieces: [ByteBuffer]) throws -> HostedMachine {
        let restorer = try registry.restoreMachine(named: "register", configuration: configuration)
        for piece in pieces { try restorer.restore(piece) }
        return try restorer.finish()
    }

    private func name(_ number: Int, in machine: HostedMachine) throws -> String? {
        var answer = ByteBuffer()
        _ = try machine.answer(
            ByteBuffer(bytes: bytes(of: number)), at: QueryContext(index: 0, term: 0, machineVersion: 0), into: &answer)
        return try read(String?.self, from: Array(answer.readableBytesView))
    }

    @Test(arguments: [0, 1, 50_000]) func `a state of any size is split into chunks and restored`(
        count: Int
    ) throws {
        var machine = Register(configuration: configuration)
        for number in 0..<count { machine.names[number] = "the name of number \(number)" }
        let pieces = try pieces(of: machine)
        #expect(pieces.allSatisfy { (1...StateSnapshot.pieceBytes).contains($0.readableBytes) })
        #expect(pieces.count > 3 || count < 50_000)
        let restored = try restore(pieces)
        #expect(try name(count - 1, in: restored) == machine.names[count - 1])
        #expect(try name(count, in: restored) == nil)
    }

    @Test func `a snapshot with a missing or extra chunk is rejected`() throws {
        var machine = Register(configuration: configuration)
        for number in 0..<50_000 { machine.names[number] = "the name of number \(number)" }
        let pieces = try pieces(of: machine)
        for missing in pieces.indices {
            var rest = pieces
            rest.remove(at: missing)
            #expect(throws: WireError.self, "piece \(missing)") { _ = try restore(rest) }
        }
        #expect(throws: WireError.self) { _ = try restore([]) }
        #expect(throws: WireError.self) { _ = try restore(pieces + [ByteBuffer(bytes: [0])]) }
    }

    /// The log is truncated after a snapshot, so an undecodable snapshot would lose the state.
    @Test func `taking a snapshot fails if the state could not be decoded again`() throws {
        var machine = Register(configuration: configuration)
        machine.isBroken = true
        #expect(throws: WireError.self) { _ = try pieces(of: machine) }
    }
}
