import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaArchive

@Suite struct SnapshotVerifierTests {
    private func check(_ length: Int) -> SnapshotVerifier { SnapshotVerifier(length: UInt64(length), label: "it") }

    @Test func `a snapshot is complete only with its file and exactly the entries that it refers to`() throws {
        let (file, entries) = try Shelf.stream(try Shelf.metadata(10))
        var whole = check(file.readableBytes)
        try whole.verify(file: file)
        #expect(whole.isFileWhole && whole.wantsEntries && whole.liveCount == 2)
        try whole.verify(entries: entries)
        #expect(try whole.finish() == Shelf.metadata(10) && !whole.wantsEntries)
        for wrong in [[2], [2, 6], [2, 5, 6], [5, 2]] as [[LogIndex]] {
            var other = check(file.readableBytes)
            try other.verify(file: file)
            #expect(throws: ArchiveError.self) {
                try other.verify(entries: Shelf.entries(wrong.map { ($0, .command, ByteBuffer()) }))
                return try other.finish()
            }
        }
        var early = check(file.readableBytes)
        #expect(throws: ArchiveError.self) { try early.verify(entries: entries) }
        #expect(throws: ArchiveError.self) { try early.finish() }
    }

    @Test func `the digest of a state does not depend on chunk sizes or the snapshot's index`() throws {
        func state(_ index: LogIndex, _ text: String, parts: Int) throws -> SnapshotVerifier.State {
            let (file, entries) = try Shelf.stream(try Shelf.metadata(index), state: text)
            var whole = check(file.readableBytes)
            var rest = file
            while let part = rest.readSlice(length: min(parts, rest.readableBytes)), part.readableBytes > 0 {
                try whole.verify(file: part)
            }
            try whole.verify(entries: entries)
            _ = try whole.finish()
            return whole.state
        }
        #expect(try state(10, "state", parts: 7) == state(20, "state", parts: 1_000))
        #expect(try state(10, "state", parts: 7) != state(10, "State", parts: 7))
    }

    @Test func `file data is cut into 1 MiB chunks, and entries are never split`() {
        var file = PieceCutter(.file)
        let part = ByteBuffer(repeating: 1, count: 700_000)
        let pieces = file.add(part) + file.add(part) + file.add(part)
        #expect(
            pieces.map(\.readableBytes) == [1 << 20, 1 << 20] && file.rest()?.readableBytes == 2_100_000 - (2 << 20))
        #expect(file.rest() == nil)
        var entries = PieceCutter(.entries)
        #expect((entries.add(part) + entries.add(part)).map(\.readableBytes) == [700_000])
        #expect(entries.rest()?.readableBytes == 700_000)
    }
}
