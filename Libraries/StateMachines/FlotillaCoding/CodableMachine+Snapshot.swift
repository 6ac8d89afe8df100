import FlotillaMachine
import FlotillaWire
import NIOCore

/// The whole state as one value, cut into pieces.
extension CodableMachine {
    public func snapshot() -> StateSnapshot? {
        StateSnapshot(from: SnapshotProgress.state(self)) { progress throws in
            if case .state(let state) = progress {
                let bytes = try CodedValue.write(state) { [UInt8]($0) }
                // The log is cut behind a snapshot: one that can't be read would cost everything.
                _ = try CodedValue.read(Self.self, from: bytes)
                progress = .bytes(bytes, written: 0)
            }
            guard case .bytes(let bytes, let written) = progress, written < bytes.count else { return nil }
            let end = min(written + StateSnapshot.pieceBytes, bytes.count)
            progress = .bytes(bytes, written: end)
            return ByteBuffer(bytes: bytes[written..<end])
        }
    }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) { try restore(whole: [piece]) }

    public mutating func restore(whole pieces: consuming [ByteBuffer]) throws(WireError) {
        var pieces = pieces
        var bytes: [UInt8] = []
        bytes.reserveCapacity(pieces.reduce(0) { $0 + $1.readableBytes })
        for index in pieces.indices {
            bytes.append(contentsOf: pieces[index].readableBytesView)
            // Neither is there twice.
            pieces[index] = ByteBuffer()
        }
        self = try CodedValue.read(
            Self.self, from: bytes, .reported,
            adviceIfMissing: "Make the field optional, or go back to the earlier code")
    }
}

/// How far a snapshot has been written down.
private enum SnapshotProgress<State: Sendable>: Sendable {
    case state(State)
    case bytes([UInt8], written: Int)
}
