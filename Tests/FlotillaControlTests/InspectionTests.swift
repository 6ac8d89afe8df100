import FlotillaWire
import NIOCore
import Synchronization
import Testing

@testable import FlotillaCommandLine

/// Tests how states and log entries are printed without their types.
@Suite struct InspectionTests {
    private static let head = #"{"index":7,"term":2,"time":"1970-01-01T00:00:01.000Z""#

    private func bytes(_ digits: String) -> [UInt8] {
        let digits = Array(digits.filter { $0 != " " })
        return stride(from: 0, to: digits.count, by: 2).compactMap { UInt8(String(digits[$0...$0 + 1]), radix: 16) }
    }

    private func printed(_ body: (ControlOutput) throws -> Void) rethrows -> String {
        let all = Mutex<[UInt8]>([])
        try body(ControlOutput { bytes in all.withLock { $0 += bytes } })
        return all.withLock { String(decoding: $0, as: UTF8.self) }
    }

    private func state(_ chunks: [[UInt8]]) throws -> String {
        try printed { output in
            var printer = StatePrinter(index: 7, term: 2, time: 1_000_000_000, version: 1, to: output)
            for chunk in chunks { try printer.print(ByteBuffer(bytes: chunk)) }
            try printer.finish()
        }
    }

    @Test func `a state is the same JSON wherever its chunks end`() throws {
        let coded = bytes("d9d9f7 a3 6161 86 01 3903e7 f93e00 f97e00 f5 f6 6162 42 00ff 6163 82 a0 65 22c3a91b0a")
        let json = #"{"a":[1,-1000,1.5,"nan",true,null],"b":{"$hex":"00ff"},"c":[{},"\"é\u001b\n"]}"#
        for end in 3...coded.count {
            #expect(
                try state([Array(coded[..<end]), Array(coded[end...])])
                    == #"\#(Self.head),"version":1,"state":\#(json)}\#n"#)
        }
        #expect(throws: WireError.self) { try state([coded.dropLast()]) }
    }

    @Test func `a state that does not describe itself is shown in hexadecimal`() throws {
        #expect(try state([[7, 0]]).hasSuffix(#""state":{"$hex":"0700"}}\#n"#))
    }

    @Test(arguments: [
        ("d9d9f7 a1 63707574 07", #"{"put":7}"#), ("0102", #"{"$hex":"0102"}"#), ("d9d9f7 f7", #"{"$hex":"d9d9f7f7"}"#),
        ("d9d9f7 9b7fffffffffffffff", #"{"$hex":"d9d9f79b7fffffffffffffff"}"#),
    ])
    func `a command is shown with its session`(digits: String, json: String) throws {
        var body = ByteBuffer()
        CommandPrefix(session: CommandPrefix.Session(id: 3, serial: 4, lowestOpenSerial: 4)).encode(into: &body)
        body.writeBytes(bytes(digits))
        let header = EntryHeader(
            kind: .command, bodyLength: UInt32(body.readableBytes), index: 7, term: 2, time: 1_000_000_000,
            bodyChecksum: 0)
        var entry = ByteBuffer(repeating: 0, count: EntryHeader.byteCount)
        entry.withUnsafeMutableReadableBytes { _ = $0.baseAddress.map(header.store) }
        entry.writeImmutableBuffer(body)
        func lines(from first: LogIndex) throws -> String {
            try printed { output in
                var printer = EntryPrinter(from: first, through: 9, to: output)
                try printer.print(entry)
            }
        }
        #expect(try lines(from: 7) == #"\#(Self.head),"kind":"command","session":3,"serial":4,"command":\#(json)}\#n"#)
        #expect(try lines(from: 8) == "")
        #expect(throws: WireError.self) { try lines(from: 6) }
    }
}
