import FlotillaWire
import NIOCore

/// A frozen state, which is written to disk on another thread while the machine goes on.
///
/// It keeps a copy of the state for as long as it exists.
public struct StateSnapshot: Sendable {
    /// The recommended length of a piece: worth a write, and quick to produce.
    public static let pieceBytes = 256 << 10

    /// Returns the next piece of the encoded state, and `nil` after the last one. May be called on any thread, but
    /// calls must not overlap.
    ///
    /// - Throws: if the state can't be encoded. The snapshot is then discarded.
    public let next: @Sendable () throws -> ByteBuffer?
    /// Finds the entries in the log that the frozen state needs. May be slow: it runs on a background thread.
    public let liveIndexes: @Sendable () -> LiveIndexes

    /// A snapshot in several pieces.
    ///
    /// - Parameters:
    ///   - start: the first value of the position that `next` gets and may change.
    ///   - next: makes the next piece; returns `nil` after the last one.
    ///   - liveIndexes: finds the entries in the log that the state needs; none by default.
    public init<Position: Sendable>(
        from start: Position, _ next: @escaping @Sendable (inout Position) throws -> ByteBuffer?,
        liveIndexes: @escaping @Sendable () -> LiveIndexes = { LiveIndexes() }
    ) {
        let cursor = Cursor(start)
        self.next = { try EncodingFailures.rejecting { try next(&cursor.position) } }
        self.liveIndexes = liveIndexes
    }

    /// A snapshot of a small state, which is encoded as one piece and needs no entries.
    public init(of state: some WireCodable) {
        self.init(from: false) { isDone in
            guard !isDone else { return nil }
            isDone = true
            var piece = ByteBuffer()
            state.encode(into: &piece)
            return piece
        }
    }

    /// The position in the pieces.
    ///
    /// Unchecked, because only `next` uses it, whose calls do not overlap.
    private final class Cursor<Position: Sendable>: @unchecked Sendable {
        var position: Position
        init(_ start: Position) { position = start }
    }
}

extension WireCodable {
    /// Reads a value that fills a whole piece of a snapshot.
    ///
    /// - Throws: `WireError` if the piece does not contain exactly one.
    public init(wholePiece piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        reader.unknownFields = .reported
        try self.init(from: &reader)
        guard reader.remaining == 0 else {
            throw WireError(.malformed, "\(reader.remaining) bytes behind the state")
        }
    }
}

extension StateMachine where Self: WireCodable {
    /// A snapshot with the machine's encoding as its only piece.
    public func snapshot() -> StateSnapshot? { StateSnapshot(of: self) }

    /// Replaces the state with the one in the piece.
    public mutating func restore(_ piece: ByteBuffer) throws(WireError) { self = try Self(wholePiece: piece) }
}
