import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import NIOCore
import Testing

private protocol Code: Sendable { static var range: ClosedRange<MachineVersion> { get } }
private enum Old: Code { static let range: ClosedRange<MachineVersion> = 0...0 }
private enum Next: Code { static let range: ClosedRange<MachineVersion> = 0...1 }
private enum Later: Code { static let range: ClosedRange<MachineVersion> = 1...2 }

/// A state machine that adds each amount multiplied by the active version plus one. `Kind` selects the versions that
/// the code supports.
private struct Versioned<Kind: Code>: StateMachine {
    struct Command: WireCodable {
        var amount: Int64
        init(_ amount: Int64) { self.amount = amount }
        func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(amount)
            // Pad the command, so that a few dozen commands trigger a snapshot.
            buffer.writeRepeatingByte(0, count: 1_500)
        }
        init(from reader: inout WireReader) throws(WireError) {
            amount = try reader.integer()
            _ = try reader.slice(reader.remaining)
        }
    }
    static var versions: ClosedRange<MachineVersion> { Kind.range }
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command.amount * Int64(max(context.machineVersion, Kind.range.lowerBound).rawValue + 1)
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
    func snapshot() -> StateSnapshot? { StateSnapshot(of: sum) }
    mutating func restore(_ piece: ByteBuffer) throws(WireError) { sum = try Int64(wholePiece: piece) }
}

/// Tests clusters whose members run different state machine code.
@Suite struct MixedCodeTests {
    /// One member gets code that no longer supports the cluster's version. With 3 commands, that member replays its log
    /// from the first entry. With 80, it starts from a snapshot.
    @Test(arguments: [3, 80]) func `a member without the cluster's version applies nothing`(commands: Int) throws {
        let cluster = try TestCluster(of: Versioned<Old>.self)
        for _ in 0..<commands { try cluster.process(.init(1)) }
        try cluster.advance(by: .seconds(3))
        let upgraded = try cluster.leader % 3 + 1
        cluster.stop(upgraded)
        cluster.install(Versioned<Later>.self, on: upgraded)
        cluster.start(upgraded)
        try cluster.advance(by: .seconds(3))
        for _ in 0..<5 { try cluster.process(.init(1)) }
        try cluster.advance(by: .seconds(1))
        #expect(throws: FlotillaError.self) { try cluster.query(Nothing(), consistency: .local, of: upgraded) }
        for member in cluster.members where member != upgraded {
            #expect(try cluster.query(Nothing(), consistency: .local, of: member) == Int64(commands + 5))
        }
        #expect(try cluster.query(Nothing()) == Int64(commands + 5))
    }

    /// Upgrades the members one at a time while commands are being applied.
    @Test func `a new version becomes active only after the last member supports it`() throws {
        let cluster = try TestCluster(of: Versioned<Old>.self)
        var sum: Int64 = 0
        for member in cluster.members {
            for _ in 0..<30 { sum = try cluster.process(.init(1)) }
            cluster.stop(member)
            cluster.install(Versioned<Next>.self, on: member)
            sum = try cluster.process(.init(1))
            cluster.start(member)
            try cluster.advance(by: .seconds(1))
        }
        #expect(sum == 93)
        try cluster.advance(by: .seconds(3))
        #expect(try cluster.process(.init(1)) == 95)
        try cluster.advance(by: .seconds(1))
        for member in cluster.members {
            #expect(try cluster.query(Nothing(), consistency: .local, of: member) == 95)
        }
    }
}
