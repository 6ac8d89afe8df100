import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests decoding commands that an older or newer version of the same state machine has encoded.
@Suite struct OldLogsTests {
    /// The original version of the state machine under test.
    private struct Shelf: CodableMachine {
        enum Command: FlotillaCodable, Equatable {
            case put(book: String)
        }
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool { true }
        func answer(_ query: Bool, at context: QueryContext) -> Bool { query }
    }

    /// The next version of `Shelf`. Version 1 adds an optional `place` field and a `take` command.
    private struct NextShelf: CodableMachine {
        enum Command: FlotillaCodable, Equatable {
            case put(book: String, place: Int?)
            case take(book: String)
        }
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        static func introduced(_ command: Command) -> MachineVersion {
            if case .put(_, nil) = command { 0 } else { 1 }
        }
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool { true }
        func answer(_ query: Bool, at context: QueryContext) -> Bool { query }
    }

    private func command<Machine: CodableMachine>(
        of machine: Machine.Type, _ bytes: [UInt8], at version: MachineVersion
    ) throws(WireError) -> Machine.Command {
        var reader = WireReader(ByteBuffer(bytes: bytes))
        return try machine.readCommand(from: &reader, at: version)
    }

    @Test func `adding an optional field keeps old commands decodable and their encoding unchanged`() throws {
        let old = bytes(of: Shelf.Command.put(book: "Emma"))
        let digits = "d9d9f7 a1 63707574 a1 64626f6f6b 64456d6d61"
        #expect(old == bytes(inHexadecimal: digits), "the bytes of logs stay as they are")
        #expect(try command(of: NextShelf.self, old, at: 0) == .put(book: "Emma", place: nil))
        #expect(bytes(of: NextShelf.Command.put(book: "Emma", place: nil)) == old)
    }

    @Test func `old and new code both reject new commands until the new version is active`() throws {
        let new = [NextShelf.Command.put(book: "Emma", place: 3), .take(book: "Emma")]
        for command in new {
            let written = bytes(of: command)
            #expect(throws: WireError.self) { try self.command(of: Shelf.self, written, at: 0) }
            #expect(throws: WireError.self) { try self.command(of: NextShelf.self, written, at: 0) }
            #expect(try self.command(of: NextShelf.self, written, at: 1) == command)
        }
        let old = bytes(of: Shelf.Command.put(book: "Emma"))
        #expect(throws: WireError.self) { try self.command(of: Shelf.self, old + [0], at: 0) }
    }

    /// A type without fields never accesses its container while decoding, so unknown fields could go unnoticed.
    @Test func `strict decoding detects an unknown field inside a type that has no fields`() throws {
        struct Old: FlotillaCodable, Equatable {
            struct Options: Codable, Equatable {}
            var options = Options()
        }
        struct New: FlotillaCodable {
            struct Options: Codable { var isFast: Bool? }
            var options = Options()
        }
        #expect(try readStrictly(from: bytes(of: New())) == Old())
        let written = bytes(of: New(options: New.Options(isFast: true)))
        #expect(throws: WireError.self) { try readStrictly(Old.self, from: written) }
        #expect(try read(from: written) == Old())
    }

    /// Query results do not change the state, so a client may run older or newer code than the nodes.
    @Test func `a query result with unknown fields is decoded successfully`() throws {
        struct Old: FlotillaCodable, Equatable { var book: String }
        struct New: FlotillaCodable { var book: String, places: [String: [Int]] }
        let written = bytes(of: New(book: "Emma", places: ["top": [1, 2]]))
        #expect(try read(from: written) == Old(book: "Emma"))
        #expect(throws: WireError.self) { try readStrictly(Old.self, from: written) }
    }

    /// A type with a handwritten `WireCodable` codec keeps that codec when it also adopts `Codable`.
    @Test func `a handwritten encoding is never mistaken for a Codable encoding`() throws {
        struct ByHand: WireCodable, Codable, Equatable {
            var number: Int64
            func encode(into buffer: inout ByteBuffer) { number.encode(into: &buffer) }
            init(number: Int64) { self.number = number }
            init(from reader: inout WireReader) throws(WireError) { number = try Int64(from: &reader) }
        }
        var buffer = ByteBuffer()
        ByHand(number: 5).encode(into: &buffer)
        #expect(buffer == ByteBuffer(integer: Int64(5), endianness: .little))
        #expect(throws: WireError.self) { try read([String: Int].self, from: Array(buffer.readableBytesView)) }
        #expect(bytes(of: Int64(5)) == [5, 0, 0, 0, 0, 0, 0, 0])
        #expect(try readStrictly(from: [5, 0, 0, 0, 0, 0, 0, 0]) == Int64(5))
        #expect(bytes(of: [Int64(5)]) == mark + [0x81, 5])
        #expect(bytes(of: SessionID(5)) == [5, 0, 0, 0, 0, 0, 0, 0])
    }
}
