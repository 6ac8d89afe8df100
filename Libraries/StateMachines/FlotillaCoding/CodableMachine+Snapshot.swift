import FlotillaMachine
import FlotillaWire
import NIOCore

/// Implements snapshots by encoding the whole state as one value and splitting the bytes into chunks.
extension CodableMachine {
    /// Returns a snapshot that encodes a copy of the whole state when its first chunk is requested.
    ///
    /// The snapshot fails if the state cannot be encoded and decoded again, for example because the state is nested
    /// more than 64 levels deep. On a node, it also fails if a property that is not in `cachedFields` does not survive.
    public func snapshot() -> StateSnapshot? {
        var snapshot = StateSnapshot(from: SnapshotProgress.state(self)) { progress throws in
            if case .state(let state) = progress {
                let bytes = try CodedValue.write(state) { [UInt8]($0) }
                // The log is truncated after a snapshot, so an undecodable snapshot would lose the state.
                _ = try CodedValue.read(Self.self, from: bytes)
                progress = .bytes(bytes, written: 0)
            }
            guard case .bytes(let bytes, let written) = progress, written < bytes.count else { return nil }
            let end = min(written + StateSnapshot.pieceBytes, bytes.count)
            progress = .bytes(bytes, written: end)
            return ByteBuffer(bytes: bytes[written..<end])
        }
        snapshot.whole = { [self] in
            try CodedValue.write(self) { bytes in
                stride(from: 0, to: bytes.count, by: StateSnapshot.pieceBytes).map {
                    ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: bytes[$0...].prefix(StateSnapshot.pieceBytes)))
                }
            }
        }
        return snapshot
    }

    /// Replaces the state with the state in a snapshot that consists of a single chunk. See `restore(whole:)`.
    public mutating func restore(_ piece: ByteBuffer) throws(WireError) { try restore(whole: [piece]) }

    /// Replaces the state with the state in a snapshot.
    ///
    /// Call this method on a state machine that `init(configuration:)` has just created. A non-optional top-level field
    /// that the snapshot lacks keeps its initial value. An optional field that the snapshot lacks becomes `nil`.
    ///
    /// - Parameter pieces: All chunks of the snapshot, in order.
    /// - Throws: `WireError` if the snapshot cannot be decoded. This includes a snapshot that lacks a non-optional
    ///   nested field, and a snapshot that both lacks a non-optional field and has an unknown field, which indicates a
    ///   rename.
    public mutating func restore(whole pieces: consuming [ByteBuffer]) throws(WireError) {
        var pieces = pieces
        var bytes: [UInt8] = []
        bytes.reserveCapacity(pieces.reduce(0) { $0 + $1.readableBytes })
        for index in pieces.indices {
            bytes.append(contentsOf: pieces[index].readableBytesView)
            // Free each chunk after copying it, so that the snapshot is not in memory twice.
            pieces[index] = ByteBuffer()
        }
        var decoder = StateDecoder(consume bytes, initial: self)
        self = try decoder.decode()
    }
}

/// The stage of a snapshot: either the state before encoding, or its encoding with the number of bytes already written.
private enum SnapshotProgress<State: Sendable>: Sendable {
    case state(State)
    case bytes([UInt8], written: Int)
}
