import FlotillaWire
import NIOCore
import TestSupport
import Testing

struct ErrorTests {
    @Test("Error codes have stable numbers and unique names")
    func codes() {
        let codes: [FlotillaError.Code] = [
            .invalidArgument, .unsupported, .tooLarge, .notLeader, .noLeader, .transferring, .busy, .unknownServer,
            .unknownCluster, .clusterExists, .clusterNotFormed, .overwritten, .outcomeUnknown, .timeout, .halted,
            .nonVoter, .unknownMember, .notUpToDate, .unknownMachine, .shuttingDown, .unreachable, .refused,
            .malformed, .internalError, .alreadyLeader, .deleted, .clusterChangeNotPermitted, .alreadyMember,
            .sessionExpired, .replyGone,
        ]
        #expect(codes.map(\.rawValue) == Array(1...30))
        #expect(FlotillaError.Code.notLeader.description == "not_leader")
        #expect(FlotillaError.Code.alreadyLeader.description == "already_leader")
        #expect(Set(codes.map(\.description)).count == 30)
        #expect(FlotillaError.Code.alreadyMember.description == "already_member")
        #expect(FlotillaError.Code.replyGone.description == "reply_gone")
        #expect(FlotillaError.Code.notNew.description == "not_new")
        #expect(FlotillaError.Code(rawValue: 34) == .ambiguousName)
        #expect(FlotillaError.Code.ambiguousName.description == "ambiguous_name")
    }

    @Test("An unknown error code round-trips with its number", arguments: [0, 1_000, .max] as [UInt16])
    func unknownCodes(number: UInt16) throws {
        let error = FlotillaError(FlotillaError.Code(rawValue: number), "new")
        var buffer = ByteBuffer()
        error.encode(into: &buffer)
        var reader = WireReader(buffer)
        #expect(try FlotillaError(from: &reader) == error)
        #expect(error.code.description == "error_\(number)")
    }

    @Test("An overlong error message is truncated at a character boundary")
    func longMessages() throws {
        for filling in ["x", "ä", "\u{1F6A2}", "e\u{301}"] {
            var buffer = ByteBuffer()
            let text = "a" + String(repeating: filling, count: 2_000)
            FlotillaError(.busy, text).encode(into: &buffer)
            var reader = WireReader(buffer)
            let read = try FlotillaError(from: &reader).message
            #expect(text.hasPrefix(read))
            #expect((Limits.errorMessageBytes - 4...Limits.errorMessageBytes).contains(read.utf8.count))
        }
    }

    @Test("Truncating a very long error message is fast", .timeLimit(.minutes(1)), .realTime)
    func veryLongMessages() throws {
        for filling in ["x", "e\u{301}"] {
            var buffer = ByteBuffer()
            let text = String(repeating: filling, count: 4_000_000)
            for _ in 0..<100 { FlotillaError(.busy, text).encode(into: &buffer) }
            #expect(buffer.readableBytes <= 100 * (Limits.errorMessageBytes + 16))
        }
        // A single grapheme cluster that exceeds the limit is omitted entirely, which leaves an empty string.
        var buffer = ByteBuffer()
        buffer.writeTruncatedText("e" + String(repeating: "\u{301}", count: 600))
        #expect(buffer == ByteBuffer(bytes: [0, 0]))
    }

    @Test(arguments: [256, 70_000]) func `a text beyond its limit is never read back shortened`(count: Int) {
        var buffer = ByteBuffer()
        let text = String(repeating: "x", count: count)
        #expect(throws: WireError.self) { try EncodingFailures.rejecting { buffer.writeText(text) } }
        var reader = WireReader(buffer)
        #expect(throws: WireError.self) { try reader.string(limit: count == 256 ? 255 : 65_535) }
    }

    @Test("The description of an error contains its code and its message")
    func descriptions() {
        #expect(FlotillaError(.busy, "later").description == "busy: later")
        #expect(WireError(.limit, "too long").description == "limit: too long")
    }
}
