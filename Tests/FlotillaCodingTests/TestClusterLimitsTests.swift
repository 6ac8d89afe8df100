import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import NIOCore
import Testing

private func text(_ bytes: Int) -> String { String(buffer: ByteBuffer(repeating: UInt8(ascii: "x"), count: bytes)) }

/// Tests that a `TestCluster` has the size limits of a real node, and throws where a real node only drops an effect.
@Suite struct TestClusterLimitsTests {
    fileprivate struct Notes: CodableMachine {
        enum Command: FlotillaCodable {
            case write(String)
            case reply(bytes: Int)
            case send(bytes: Int)
            case append(bytes: Int)
            case timer(bytes: Int)
            case deadline(bytes: Int)
            case appendOtherType
            case nest(levels: Int)
        }
        struct Comment: Codable { var replies: [Comment] = [] }
        typealias Message = String
        var written = 0
        var thread = Comment()
        var deadlines: [String: LeaderTime] = [:]
        init(configuration: MachineConfiguration) {}

        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> String {
            switch command {
            case .write(let note): written += note.utf8.count
            case .reply(let bytes): return text(bytes)
            case .send(let bytes): effects.send(text(bytes), to: context.session ?? SessionID(1))
            case .append(let bytes): effects.append(Command.write(text(bytes)))
            case .timer(let bytes): effects.setTimer(text(bytes), after: .seconds(1))
            case .deadline(let bytes): deadlines[text(bytes)] = context.time + .seconds(1)
            case .appendOtherType: effects.append(true)
            case .nest(let levels): for _ in 0..<levels { thread = Comment(replies: [thread]) }
            }
            return ""
        }
        func answer(_ query: String, at context: QueryContext) -> Int { written + query.utf8.count }
    }

    @Test func `large commands are replicated and survive restarts`() throws {
        let cluster = try TestCluster(of: Notes.self)
        let sizes = [3_000, 1_000_000, Limits.commandBytesDefault - 100, 1]
        cluster.stop(3)
        for size in sizes { try cluster.process(.write(text(size))) }
        for member in [1, 2] { cluster.stop(member) }
        for member in cluster.members { cluster.start(member) }
        try cluster.advance(by: .seconds(10))
        for member in cluster.members {
            #expect(try cluster.query("", consistency: .local, of: member) == sizes.reduce(0, +))
        }
    }

    @Test func `replies, queries, messages and appended commands can be large`() throws {
        let cluster = try TestCluster(of: Notes.self, members: 1)
        let size = Limits.commandBytesMax - 100
        #expect(try cluster.process(.reply(bytes: size)).utf8.count == size)
        #expect(try cluster.query(text(8_000_000)) == 8_000_000)
        let session = try cluster.openSession()
        try cluster.process(.send(bytes: size), in: session)
        #expect(try cluster.takeMessages(to: session).map(\.utf8.count) == [size])
        try cluster.process(.append(bytes: 1_000_000))
        try cluster.process(.timer(bytes: 255))
        #expect(try cluster.query("") == 1_000_000)
    }

    @Test func `oversized commands, queries and replies get the errors of a real node`() throws {
        let cluster = try TestCluster(of: Notes.self, members: 1)
        for size in [Limits.commandBytesDefault, 2 * Limits.commandBytesMax] {
            let command = #expect(throws: FlotillaError.self) { try cluster.process(.write(text(size))) }
            #expect(command?.code == .tooLarge)
        }
        let query = #expect(throws: FlotillaError.self) { try cluster.query(text(Limits.commandBytesMax)) }
        #expect(query?.code == .tooLarge)
        let reply = #expect(throws: FlotillaError.self) { try cluster.process(.reply(bytes: Limits.commandBytesMax)) }
        #expect(reply?.code == .replyGone)
    }

    @Test(arguments: [
        Notes.Command.timer(bytes: 256), .send(bytes: Limits.commandBytesMax),
        .append(bytes: Limits.commandBytesDefault), .appendOtherType,
    ])
    fileprivate func `a dropped effect throws, and the test can continue`(command: Notes.Command) throws {
        let cluster = try TestCluster(of: Notes.self, members: 1)
        let error = #expect(throws: FlotillaError.self) { try cluster.process(command) }
        #expect(error?.code == .internalError && error?.message.contains("dropped an effect") == true)
        #expect(try cluster.query("") == 0)
    }

    @Test func `a deadline whose name is too long throws`() throws {
        let cluster = try TestCluster(of: Notes.self)
        let error = #expect(throws: FlotillaError.self) {
            try cluster.process(.deadline(bytes: 300))
            try cluster.advance(by: .seconds(30))
        }
        #expect(error?.message.contains("300 bytes, the limit is 255") == true)
    }

    @Test(arguments: [true, false])
    func `a test cluster throws if the state is nested too deeply for a snapshot`(comparesMembers: Bool) throws {
        let cluster = try TestCluster(of: Notes.self)
        cluster.comparesMembers = comparesMembers
        let error = #expect(throws: FlotillaError.self) {
            try cluster.process(.nest(levels: 32))
            try cluster.takeSnapshot()
        }
        let message = try #require(error?.message)
        #expect(message.contains("snapshot") && message.contains("64"))
    }
}
