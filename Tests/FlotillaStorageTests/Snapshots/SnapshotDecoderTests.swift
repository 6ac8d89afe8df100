import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaStorage

/// Tests encoding and decoding a snapshot as a stream of bytes, without a file.
@Suite struct SnapshotDecoderTests {
    private struct Decoded: Equatable {
        var metadata: SnapshotMetadata?
        var pieces: [SnapshotPiece] = []
        var live = IndexSequence()
    }

    private func bytes(pieces: [ByteBuffer], live: LiveIndexes = LiveIndexes()) async throws -> [UInt8] {
        let disk = try await SnapshotDisk()
        var rest = pieces[...]
        let file = try await SnapshotWriter(directory: SnapshotDisk.directory, files: disk.files).write(
            Sample.metadata(100, term: 7), kind: .snapshot, live: live, sessions: Sample.pieces(300), salt: 3
        ) { rest.popFirst() }
        return disk.disk.contents(file.path)
    }

    private func decode(_ bytes: [UInt8], parts: Int, length: Int? = nil) throws -> Decoded {
        var decoder = SnapshotDecoder(length: UInt64(length ?? bytes.count))
        var decoded = Decoded()
        for start in stride(from: 0, to: bytes.count, by: parts) {
            decoder.append(ByteBuffer(bytes: bytes[start..<min(bytes.count, start + parts)]))
            steps: while true {
                switch try decoder.next() {
                case .needsBytes: break steps
                case .piece(let piece): decoded.pieces.append(piece)
                case .end:
                    decoded.metadata = decoder.metadata
                    decoded.live = decoder.live
                    break steps
                }
            }
        }
        guard decoded.metadata != nil else { throw StorageError(.corrupt, "it has no end") }
        return decoded
    }

    @Test(arguments: [1, 7, 1_000, 1 << 20]) func `a snapshot is decoded from chunks of any length`(
        parts: Int
    ) async throws {
        let pieces = Sample.pieces(0, 5, 3_000, 70_000)
        let decoded = try decode(try await bytes(pieces: pieces, live: Sample.live([4, 9, 80])), parts: parts)
        #expect(decoded.metadata == Sample.metadata(100, term: 7))
        #expect(decoded.pieces.suffix(4) == pieces.map { .state($0) } && decoded.pieces.count == 6)
        var live = IndexSequence()
        for index in [4, 9, 80] as [LogIndex] { live.append(index) }
        #expect(decoded.live == live)
    }

    @Test func `flipped bits and missing bytes are detected`() async throws {
        let whole = try await bytes(pieces: Sample.pieces(5, 40), live: Sample.live([4]))
        for position in whole.indices {
            for bit in 0..<8 {
                var wrong = whole
                wrong[position] ^= 1 << bit
                #expect(throws: StorageError.self, "byte \(position)") { try decode(wrong, parts: 64) }
            }
            #expect(throws: StorageError.self) { try decode(Array(whole[..<position]), parts: 64) }
            #expect(throws: StorageError.self) { try decode(Array(whole[..<position]), parts: 64, length: whole.count) }
        }
        #expect(throws: StorageError.self) { try decode(whole + [0], parts: 64) }
        #expect(throws: StorageError.self) { try decode(whole + [0], parts: 64, length: whole.count) }
    }

    @Test func `a decoded snapshot can be re-encoded for another cluster`() async throws {
        let whole = try await bytes(pieces: Sample.pieces(5, 40, 70_000), live: Sample.live([4, 9]))
        let old = try decode(whole, parts: 1_000)
        var metadata = Sample.metadata(100, term: 7)
        metadata.cluster = ClusterID(high: 8, low: 8)
        metadata.configurationIndex = .zero
        var encoder = SnapshotEncoder(metadata, salt: 99)
        var bytes = encoder.start
        for piece in old.pieces { bytes.writeImmutableBuffer(try encoder.block(piece)) }
        bytes.writeImmutableBuffer(encoder.end())
        let new = try decode(Array(bytes.readableBytesView), parts: 1_000)
        #expect(new.metadata == metadata && new.pieces == old.pieces && new.live == old.live)
    }

    @Test func `two index sequences are equal only if they contain the same indexes`() {
        func sequence(_ indexes: [LogIndex]) -> IndexSequence {
            var sequence = IndexSequence()
            for index in indexes { sequence.append(index) }
            return sequence
        }
        #expect(sequence([1, 2, 5]) == sequence([1, 2, 5]))
        #expect(sequence([1, 3, 5]) != sequence([1, 2, 5]))
        #expect(sequence([1, 5]) != sequence([1, 2, 5]))
        #expect(sequence([]).last == .zero && sequence([1, 5]).last == 5 && sequence([1, 5]).count == 2)
    }
}
