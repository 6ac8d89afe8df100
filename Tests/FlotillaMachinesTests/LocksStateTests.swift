import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

/// Tests the `Locks` state machine without a cluster: its limits, snapshots and message encodings.
@Suite struct LocksStateTests {
    @Test func `the number of held and waiting claims is limited, also in a snapshot`() throws {
        var locks = Locks()
        for number in 1...UInt64(Locks.claimsMax) {
            let name = number % 2 == 0 ? "shared" : "lock \(number)"
            _ = locks.perform(.acquire(name), by: number, at: LogIndex(number))
        }
        #expect(locks.perform(.acquire("free"), by: 1, at: 20_000) == .full)
        #expect(locks.perform(.acquire("shared"), by: 1, at: 20_000) == .full)
        #expect(locks.perform(.release("shared"), by: 4, at: 20_001) == .released)
        let copy = try Locks(wholePiece: locks.encoded)
        #expect(copy.encoded == locks.encoded)
        #expect(locks.perform(.acquire("free"), by: 1, at: 20_002) == .granted(20_002))
        #expect(locks.perform(.acquire("other"), by: 1, at: 20_003) == .full)
    }

    @Test func `a lock snapshot contains the whole state, and equal states have equal snapshots`() throws {
        var (one, other) = (Locks(), Locks())
        for number in UInt64(1)...50 {
            _ = one.perform(.acquire("\(number)"), by: 1, at: LogIndex(number))
            _ = other.perform(.acquire("\(51 - number)"), by: 1, at: LogIndex(51 - number))
        }
        #expect(one.encoded == other.encoded)
        #expect(one.perform(.acquire("7"), by: 2, at: 51) == .waiting(ahead: 1))
        #expect(one.encoded != other.encoded)
        var copy = try Locks(wholePiece: one.encoded)
        #expect(copy.perform(.acquire("7"), by: 1, at: 52) == .granted(7))
        #expect(copy.perform(.acquire("7"), by: 2, at: 53) == .waiting(ahead: 1))
        #expect(copy.perform(.release("7"), by: 1, at: 54) == .released)
        #expect(copy.perform(.acquire("7"), by: 2, at: 55) == .granted(54))
    }

    @Test func `a malformed lock snapshot is rejected`() {
        func piece(_ names: [String], waiting: Range<Int> = 0..<0) -> ByteBuffer {
            var buffer = ByteBuffer()
            buffer.writeList(names) { buffer, name in
                buffer.writeText(name)
                SessionID(1).encode(into: &buffer)
                buffer.writeLittle(UInt64(1))
                buffer.writeList(waiting.map { SessionID(UInt64($0)) }) { $1.encode(into: &$0) }
            }
            return buffer
        }
        #expect(throws: Never.self) { try Locks(wholePiece: piece(["a", "b"], waiting: 2..<12)) }
        #expect(throws: WireError.self) { try Locks(wholePiece: piece(["a", "a"])) }
        #expect(throws: WireError.self, "session 1 owns it already") {
            try Locks(wholePiece: piece(["a"], waiting: 1..<3))
        }
        #expect(throws: WireError.self) {
            try Locks(wholePiece: piece(["a", "b"], waiting: 2..<Locks.claimsMax / 2 + 2))
        }
        #expect(throws: WireError.self) { try Locks(wholePiece: ByteBuffer(bytes: [1, 2, 3])) }
    }

    @Test func `several claims of one session queue in order of arrival, also after a restore`() throws {
        var locks = Locks()
        let claims: [(session: UInt64, ticket: UInt64)] = [(1, 1), (1, 2), (2, 1), (1, 3)]
        for (position, claim) in claims.enumerated() {
            let command = Locks.Command.claim("a", ticket: claim.ticket, name: "\(position)")
            let reply = locks.perform(command, by: claim.session, at: LogIndex(10) + position, version: 1)
            #expect(reply == (position == 0 ? .granted(10) : .waiting(ahead: position)))
        }
        locks = try Locks(wholePiece: locks.encoded)
        for (position, claim) in claims.enumerated() {
            let context = QueryContext(index: 20, term: 1, machineVersion: 1)
            guard case .owned(_, _, let waiting, let name) = locks.answer(Locks.Query(lock: "a"), at: context) else {
                throw WireError(.malformed, "the lock is free")
            }
            #expect(name == "\(position)" && waiting == (position < 3 ? 1 : 0))
            let command = Locks.Command.withdraw("a", ticket: claim.ticket)
            #expect(locks.perform(command, by: claim.session, at: LogIndex(20) + position, version: 1) == .released)
        }
        #expect(locks.encoded == Locks().encoded)
    }

    @Test func `version 1 issues tokens from the configured floor on, also after a restore`() throws {
        var settings = ByteBuffer()
        Locks.Settings(tokenFloor: 1_000).encode(into: &settings)
        let configuration = MachineConfiguration(cluster: try ClusterName("locks"), settings: settings)
        var (old, locks) = (Locks(), Locks(configuration: configuration))
        _ = old.perform(.acquire("a"), by: 1, at: 5)
        try locks.restore(old.encoded)
        #expect(locks.encoded == old.encoded)
        #expect(locks.perform(.acquire("b"), by: 1, at: 6) == .granted(6))
        #expect(locks.perform(.acquire("c"), by: 1, at: 7, version: 1) == .granted(1_000))
        var restored = Locks(configuration: configuration)
        try restored.restore(locks.encoded)
        #expect(restored.perform(.acquire("d"), by: 1, at: 8, version: 1) == .granted(1_001))
    }

    @Test func `version 0 rejects a lock request with a ticket`() {
        var buffer = ByteBuffer()
        Locks.Command.claim("a", ticket: 1, name: "").encode(into: &buffer)
        var reader = WireReader(buffer)
        #expect(throws: WireError.self) { try Locks.readCommand(from: &reader, at: 0) }
    }

    @Test func `all lock commands, replies, queries and messages round-trip`() throws {
        func check<Value: WireCodable & Equatable>(_ value: Value) throws {
            var buffer = ByteBuffer()
            value.encode(into: &buffer)
            #expect(try Value(wholePiece: buffer) == value)
            buffer.moveWriterIndex(to: buffer.writerIndex - 1)
            #expect(throws: WireError.self) { try Value(wholePiece: buffer) }
            #expect(throws: WireError.self) { try Value(wholePiece: ByteBuffer(bytes: [250])) }
        }
        try check(Locks.Command.acquire("a"))
        try check(Locks.Command.release("a"))
        try check(Locks.Command.claim("a", ticket: 3, name: "anna"))
        try check(Locks.Command.withdraw("a", ticket: 3))
        try check(Locks.Answer.owned(by: SessionID(1), 2, waiting: 3, name: "anna"))
        try check(Locks.Answer.version(1))
        try check(Locks.Granted(lock: "a", token: 7, ticket: 3, index: 5))
        try check(Locks.Settings(tokenFloor: 9))
        for reply in [Locks.Reply.granted(7), .waiting(ahead: 8), .released, .notHeld, .full, .noSession] {
            try check(reply)
        }
        try check(Locks.Query(lock: "a"))
        try check(Locks.Answer.free)
        try check(Locks.Answer.owned(by: SessionID(1), 2, waiting: 3))
        try check(Locks.Granted(lock: "a", token: 7))
    }
}

extension Locks {
    /// Applies a command from `session` as if the command were the log entry at `index`.
    fileprivate mutating func perform(
        _ command: Command, by session: UInt64, at index: LogIndex, version: MachineVersion = 0
    ) -> Reply {
        var effects = Effects()
        let context = ApplyContext(
            index: index, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: version,
            session: SessionID(session))
        return apply(command, at: context, effects: &effects)
    }

    fileprivate var encoded: ByteBuffer {
        var buffer = ByteBuffer()
        encode(into: &buffer)
        return buffer
    }
}
