import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaMachine

private protocol Code {
    static var versions: ClosedRange<MachineVersion> { get }
    static func knows(_ amount: Int64, at version: MachineVersion) -> Bool
}

private enum Original: Code {
    static let versions: ClosedRange<MachineVersion> = 0...0
    static func knows(_ amount: Int64, at version: MachineVersion) -> Bool { amount > 0 }
}

/// A faulty release that can no longer decode the command 7.
private enum Forgetful: Code {
    static let versions: ClosedRange<MachineVersion> = 0...0
    static func knows(_ amount: Int64, at version: MachineVersion) -> Bool { amount > 0 && amount != 7 }
}

/// A faulty release that can no longer decode the command 7, and that adds state machine version 1.
private enum ForgetfulLater: Code {
    static let versions: ClosedRange<MachineVersion> = 0...1
    static func knows(_ amount: Int64, at version: MachineVersion) -> Bool { Forgetful.knows(amount, at: version) }
}

/// A correct release that rejects the command 7 only from state machine version 1 on.
private enum Later: Code {
    static let versions: ClosedRange<MachineVersion> = 0...1
    static func knows(_ amount: Int64, at version: MachineVersion) -> Bool {
        amount > 0 && (amount != 7 || version == 0)
    }
}

/// A state machine that sums numbers. The command 100 makes it append an undecodable command, and the command 200 makes
/// it append a valid command.
private struct Till<Release: Code>: StateMachine {
    static var versions: ClosedRange<MachineVersion> { Release.versions }
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    static func readCommand(from reader: inout WireReader, at version: MachineVersion) throws(WireError) -> Int64 {
        let amount = try Int64(from: &reader)
        // The command 44 stands for a value that the decoding rules of format levels 3 and 4 read differently.
        guard amount != 44 || reader.rules == .current else { throw WireError(.malformed, "ambiguous") }
        guard Release.knows(amount, at: version) else { throw WireError(.malformed, "no field 'amount \(amount)'") }
        return amount
    }
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        if command >= 100 { effects.append(command == 100 ? Int64(-1) : 1) }
        sum += command
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }

    static var registry: MachineRegistry {
        var registry = MachineRegistry()
        registry.register(Self.self, as: "till")
        return registry
    }
}

/// Tests that leaders validate and mark commands, so that the meaning of a log does not depend on the code that replays
/// it.
@Suite struct CommandCheckTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(3, machines: Till<Original>.registry) }

    private func mark(at index: LogIndex, of server: HostedServer) throws -> UInt16 {
        let entry = try #require(server.table.entry(at: index))
        return try entry.withUnsafeReadableBytes { try EntryHeader.verify($0) }.mark
    }

    private func restart(_ number: Int, with machines: MachineRegistry) throws {
        fleet.machinesOfNodes[fleet[number].name] = machines
        try fleet.restart(number)
    }

    @Test(arguments: CommandPriority.allCases)
    func `the leader appends and marks only the commands that it can decode`(priority: CommandPriority) throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        let (server, node) = try fleet.servingLeader()
        let (client, before) = (fleet.client(of: fleet[node]), server.core.lastIndex)
        let sent = client.submit([-1, 5, 0, 0, 2, -2].map(TestClient.addition), priority: priority, to: server.uid)
        #expect(fleet.run { client.number(sent[4]) != nil })
        #expect(sent.map(client.number) == [nil, 5, nil, nil, 7, nil])
        #expect(sent.compactMap { client.rejection($0)?.code } == Array(repeating: .malformed, count: 4))
        #expect(client.rejection(sent[5])?.message.hasSuffix("no field 'amount -2'") == true)
        #expect(server.core.lastIndex == before + 2)
        #expect(try mark(at: before + 2, of: server) == DecodingRules.mark(checkedAt: 0))
    }

    @Test func `a command that an earlier release would read differently waits for format level 4`() throws {
        try fleet.keepOriginalLevel()
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        let (server, node) = try fleet.servingLeader()
        let client = fleet.client(of: fleet[node])
        func submit(at level: FormatLevel) throws -> [Int64?] {
            #expect(fleet.ask(.fleet(.approveFormatLevel(level)), at: 1)?.roster != nil)
            try #require(fleet.run { server.core.formatLevel == level })
            let sent = client.submit([44, 1].map(TestClient.addition), to: server.uid)
            try #require(fleet.run { client.number(sent[1]) != nil || client.rejection(sent[1]) != nil })
            #expect(client.rejection(sent[0])?.code == (level == .histories ? .busy : nil))
            return sent.map(client.number)
        }
        #expect(try submit(at: .histories)[0] == nil)
        #expect(try mark(at: server.core.lastIndex, of: server) != DecodingRules.mark(checkedAt: 0))
        #expect(try submit(at: .conformingDecoder)[0] != nil)
    }

    @Test func `the leader keeps the valid commands of a long frame until it applies them`() throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        let (server, node) = try fleet.servingLeader()
        let client = fleet.client(of: fleet[node])
        let amounts: [Int64] = (1...30).map { $0 % 3 == 0 ? -1 : $0 }
        let sent = client.submit(amounts.map(TestClient.addition), to: server.uid)
        try #require(fleet.run { client.number(sent[28]) != nil })
        let valid = amounts.filter { $0 > 0 }
        #expect(sent.compactMap(client.number) == valid.indices.map { valid[...$0].reduce(0, +) })
        let host = try #require(server.machine as? MachineHost<Till<Original>>)
        #expect(host.decoded?.count == 0)
    }

    @Test func `a member halts at a marked command that it cannot decode, and resumes after a rollback`() throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        let (_, node) = try fleet.servingLeader()
        #expect(try fleet.add(7, at: node) == 7)
        try restart(node, with: Till<Forgetful>.registry)
        #expect(fleet.run { fleet.server("c", on: node)?.failure != nil })
        let message = try #require(fleet.server("c", on: node)?.failure).message
        #expect(["Int64", "no field 'amount 7'", "code that can read it"].allSatisfy { message.contains($0) })
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != node } ?? false })
        #expect(try fleet.add(1, at: fleet.servingLeader().node) == 8)
        try restart(node, with: Till<Original>.registry)
        let last = try fleet.servingLeader().server.applied
        #expect(fleet.run { fleet.server("c", on: node)?.applied ?? .zero >= last })
        #expect(fleet.server("c", on: node)?.failure == nil)
    }

    @Test func `a release that halts every member does not raise the version, so a rollback works`() throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        #expect(try fleet.add(7, at: fleet.servingLeader().node) == 7)
        for number in 1...3 { try restart(number, with: Till<ForgetfulLater>.registry) }
        fleet.run(milliseconds: 20_000)
        #expect((1...3).allSatisfy { fleet.server("c", on: $0)?.failure != nil })
        for number in 1...3 { try restart(number, with: Till<Original>.registry) }
        fleet.run(milliseconds: 5_000)
        #expect(try fleet.add(1, at: fleet.servingLeader().node) == 8)
    }

    @Test func `at an old format level, an undecodable command is skipped, logged and counted`() throws {
        try fleet.keepOriginalLevel()
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        let (server, node) = try fleet.servingLeader()
        #expect(try fleet.add(7, at: node) == 7)
        let index = server.applied
        #expect(try mark(at: index, of: server) == 0)
        let other = node % 3 + 1
        try restart(other, with: Till<Forgetful>.registry)
        #expect(fleet.run { fleet.server("c", on: other)?.applied ?? .zero >= index })
        let member = try #require(fleet.server("c", on: other))
        #expect(member.failure == nil && member.counters.skippedCommands == 1)
        #expect(
            fleet[other].events.contains {
                if case .engine(.commandsSkipped(_, index, _, 1)) = $0 { true } else { false }
            })
    }

    @Test func `an undecodable command appended by the state machine is dropped and halts no member`() throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        let (server, node) = try fleet.servingLeader()
        #expect(try fleet.add(100, at: node) == 100)
        #expect(fleet[node].events.contains { if case .engine(.effectDropped) = $0 { true } else { false } })
        #expect(try fleet.add(200, at: node) == 300)
        #expect(try mark(at: server.core.lastIndex, of: server) != 0)
        #expect(try fleet.add(1, at: node) == 302)
        #expect((1...3).allSatisfy { fleet.server("c", on: $0)?.failure == nil })
    }

    @Test func `a command is checked against a version upgrade that the leader has not applied yet`() throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        fleet.delay = { _, _ in .milliseconds(20) }
        for number in 1...3 { try restart(number, with: Till<Later>.registry) }
        func rising() -> Int? {
            (1...3).first { number in
                fleet.server("c", on: number).map { $0.core.role == .leader && $0.proposedVersion > $0.machineVersion }
                    ?? false
            }
        }
        try #require(fleet.run { rising() != nil })
        let node = try #require(rising())
        let (server, client) = (try #require(fleet.server("c", on: node)), fleet.client(of: fleet[node]))
        let sent = client.add(7, 1, to: server.uid)
        #expect(fleet.run { client.number(sent[1]) == 1 })
        #expect(client.rejection(sent[0])?.code == .malformed)
        #expect(try mark(at: server.core.lastIndex, of: server) == DecodingRules.mark(checkedAt: 1))
    }

    @Test func `a new leader rejects commands with busy until it knows the state machine version`() throws {
        try fleet.start("c", machine: "till", on: [1, 2, 3])
        fleet.kill(fleet[3])
        fleet.delay = { _, _ in .milliseconds(20) }
        for number in 1...2 { try restart(number, with: Till<Later>.registry) }
        func elected() -> Int? { (1...2).first { fleet.server("c", on: $0)?.core.role == .leader } }
        try #require(fleet.run { elected() != nil })
        let node = try #require(elected())
        let (server, client) = (try #require(fleet.server("c", on: node)), fleet.client(of: fleet[node]))
        #expect(client.rejection(client.add(7, to: server.uid)[0])?.code == .busy)
        #expect(fleet.run { server.appliedTerm == server.core.term })
        let sent = client.add(7, to: server.uid)[0]
        #expect(fleet.run { client.number(sent) == 7 })
    }
}
