import FlotillaWire
import NIOCore

/// A point-in-time copy of a state, which another thread writes to disk while the state machine continues to apply
/// commands.
///
/// The snapshot retains its copy of the state for as long as the snapshot exists.
public struct StateSnapshot: Sendable {
    /// The recommended size in bytes of a snapshot chunk: large enough for an efficient write, and small enough to
    /// encode quickly.
    public static let pieceBytes = 256 << 10

    /// Returns the next chunk of the encoded state, or `nil` after the last chunk. Can be called on any thread, but
    /// calls must not overlap.
    ///
    /// - Throws: An error if the state cannot be encoded. The snapshot is then discarded.
    public let next: @Sendable () throws -> ByteBuffer?
    /// Returns the indexes of the log entries that the captured state still references, which compaction must keep. The
    /// closure may be slow, because it runs on a background thread.
    public let liveIndexes: @Sendable () -> LiveIndexes

    /// Returns all chunks at once, if Flotilla has generated the snapshot from the whole state.
    package var whole: (@Sendable () throws -> [ByteBuffer])?
    /// Returns all chunks after checking that they restore the captured state. `MachineHost` sets the closure for an
    /// application's state machine that has `whole`.
    package internal(set) var verified: (@Sendable () throws -> (pieces: [ByteBuffer], fields: DeclaredFields?))?

    /// Creates a snapshot that is encoded in several chunks.
    ///
    /// - Parameters:
    ///   - start: The initial value of the cursor that `next` receives and updates.
    ///   - next: Returns the next chunk, or `nil` after the last chunk.
    ///   - liveIndexes: Returns the indexes of the log entries that the state still references. The default is an empty
    ///     set.
    public init<Position: Sendable>(
        from start: Position, _ next: @escaping @Sendable (inout Position) throws -> ByteBuffer?,
        liveIndexes: @escaping @Sendable () -> LiveIndexes = { LiveIndexes() }
    ) {
        let cursor = Cursor(start)
        self.next = { try EncodingFailures.rejecting { try next(&cursor.position) } }
        self.liveIndexes = liveIndexes
    }

    /// Creates a snapshot of a small state, which is encoded as a single chunk and references no log entries.
    public init(of state: some WireCodable) {
        self.init(from: false) { isDone in
            guard !isDone else { return nil }
            isDone = true
            var piece = ByteBuffer()
            state.encode(into: &piece)
            return piece
        }
    }

    /// Holds the cursor that tracks which chunk `next` encodes next.
    ///
    /// The class is `@unchecked Sendable` because only `next` uses it, and calls to `next` do not overlap.
    private final class Cursor<Position: Sendable>: @unchecked Sendable {
        var position: Position
        init(_ start: Position) { position = start }
    }
}

extension WireCodable {
    /// Decodes a value that fills a whole snapshot chunk.
    ///
    /// - Throws: `WireError` if the chunk does not contain exactly one value.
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
    /// Returns a snapshot whose only chunk is the state machine's `WireCodable` encoding.
    public func snapshot() -> StateSnapshot? {
        var snapshot = StateSnapshot(of: self)
        snapshot.whole = { [next = snapshot.next] in try next().map { [$0] } ?? [] }
        return snapshot
    }

    /// Replaces the state with the state that is decoded from a single snapshot chunk.
    public mutating func restore(_ piece: ByteBuffer) throws(WireError) { self = try Self(wholePiece: piece) }
}
