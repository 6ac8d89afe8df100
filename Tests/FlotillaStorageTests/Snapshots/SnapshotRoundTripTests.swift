import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Testing

@Suite struct SnapshotRoundTripTests {
    @Test func `an empty snapshot is read back`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write()
        #expect(file.name == "snapshot-0000000000000064-0000000000000007.snap")
        #expect(disk.names == [file.name])
        #expect(Int(file.bytes) == disk.disk.contents(file.path).count)
        let contents = try await disk.read(file)
        #expect(contents == SnapshotContents(metadata: Sample.metadata(100, term: 7)))
    }

    @Test func `state blocks of many different lengths are read back`() async throws {
        let disk = try await SnapshotDisk()
        let lengths = [0, 1, 5, 256 << 10, (1 << 20) - 200, 1 << 20, (1 << 20) + 1, 3 << 20, 0, 70_000]
        let pieces = lengths.flatMap { Sample.pieces($0, 17) }
        let file = try await disk.write(pieces: pieces)
        let contents = try await disk.read(file)
        #expect(contents.pieces == pieces)
        #expect(contents.live.isEmpty && file.liveCount == 0)
    }

    @Test func `sessions are stored with the state and read back`() async throws {
        let disk = try await SnapshotDisk()
        let (sessions, state) = (Sample.pieces(300, 70_000), Sample.pieces(10))
        var rest = state[...]
        let file = try await SnapshotWriter(directory: SnapshotDisk.directory, files: disk.files).write(
            Sample.metadata(100, term: 7), kind: .snapshot, live: Sample.live([4]), sessions: sessions, salt: 3
        ) { rest.popFirst() }
        let contents = try await disk.read(file)
        #expect(contents.sessions == sessions && contents.pieces == state && contents.live == Sample.live([4]))
        let (set, corruptions) = try await disk.load()
        #expect(set.snapshots.count == 1 && corruptions.isEmpty)
    }

    @Test func `a snapshot is written sequentially in writes of at most 1 MiB`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: Sample.pieces(300_000, 5 << 20, 100))
        var next = 0
        for line in disk.disk.journal where line.hasPrefix("write") {
            let fields = line.split(separator: " ")
            let count = try #require(Int(fields[3]))
            #expect(Int(fields[2]) == next && count <= 1 << 20)
            next += count
        }
        #expect(next == Int(file.bytes))
    }

    @Test func `a block of the maximum size is accepted, and a longer block is rejected`() async throws {
        let disk = try await SnapshotDisk()
        let longest = ByteBuffer(repeating: 1, count: (16 << 20) + (64 << 10))
        let file = try await disk.write(pieces: [longest])
        #expect(try await disk.read(file).pieces == [longest])
        let tooLong = ByteBuffer(repeating: 1, count: longest.readableBytes + 1)
        await #expect(throws: SnapshotRefusal.pieceTooLong(tooLong.readableBytes)) {
            try await disk.write(at: 101, pieces: [tooLong])
        }
        #expect(disk.names == [file.name])
    }

    @Test func `the needed log indexes come first and can be read without the state`() async throws {
        let disk = try await SnapshotDisk()
        let live = Sample.live((1...200_000).map { $0 * 3 })
        let file = try await disk.write(at: 1_000_000, pieces: Sample.pieces(9_000), live: live)
        #expect(file.liveCount == 200_000)
        #expect(try await disk.read(file).live == live)
        try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
            #expect(reader.liveCount == 200_000)
            _ = try await reader.nextPiece()
            #expect(try await reader.liveIndexes() == live)
            guard case .live = try await reader.nextPiece() else {
                Issue.record("the first piece does not come again")
                return
            }
            try await reader.verify()
        }
    }

    @Test func `after the last block, every call to nextPiece returns nil`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: Sample.pieces(10))
        try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
            #expect(try await reader.nextPiece() == .state(Sample.pieces(10)[0]))
            #expect(try await reader.nextPiece() == nil)
            #expect(try await reader.nextPiece() == nil)
        }
    }

    @Test func `raw reads return the file's bytes, and no bytes past the end of the file`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: Sample.pieces(2_500_000))
        let bytes = disk.disk.contents(file.path)
        try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
            var got: [UInt8] = []
            while case let part = try await reader.read(at: UInt64(got.count), count: 300_000), part.readableBytes > 0 {
                got += Array(part.readableBytesView)
            }
            #expect(got == bytes)
            #expect(try await reader.read(at: 7, count: 2 << 20).readableBytes == 1 << 20)
            for offset in [file.bytes, file.bytes + 1, .max] {
                #expect(try await reader.read(at: offset, count: 1).readableBytes == 0)
            }
            #expect(try await reader.read(at: 0, count: -1).readableBytes == 0)
            try await reader.verify()
        }
    }

    @Test func `metadata is decoded, even with fields of a newer version`() throws {
        var metadata = Sample.metadata(5, term: 2)
        for digest in [nil, ByteBuffer(repeating: 9, count: 32)] {
            metadata.stateDigest = digest
            var buffer = ByteBuffer()
            metadata.encode(into: &buffer)
            let length = buffer.readableBytes
            buffer.writeString("of a later version")
            var reader = WireReader(buffer)
            #expect(try SnapshotMetadata(from: &reader) == metadata)
            for cut in 0..<length {
                var short = WireReader(buffer.getSlice(at: 0, length: cut) ?? ByteBuffer())
                #expect(throws: WireError.self) { try SnapshotMetadata(from: &short) }
            }
        }
    }

    @Test func `the writer rejects a snapshot that a reader would not accept`() async throws {
        let disk = try await SnapshotDisk()
        var ahead = Sample.metadata(5, term: 2)
        ahead.configurationIndex = 6
        var alone = Sample.metadata(5, term: 2)
        alone.configuration.members = []
        var digest = Sample.metadata(5, term: 2)
        digest.stateDigest = ByteBuffer(repeating: 1, count: 65)
        for metadata in [ahead, alone, digest, Sample.metadata(0, term: 2), Sample.metadata(.max, term: 2)] {
            await #expect(throws: SnapshotRefusal.metadata) { try await disk.write(metadata) }
        }
        await #expect(throws: SnapshotRefusal.liveIndexOutside(101)) {
            try await disk.write(live: Sample.live([1, 101]))
        }
        await #expect(throws: SnapshotRefusal.liveIndexOutside(0)) { try await disk.write(live: Sample.live([0, 5])) }
        #expect(disk.names.isEmpty)
    }

    @Test func `snapshots work on real files as well`() async throws {
        let path = NSTemporaryDirectory() + "flotilla-snapshots-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        let files = AsyncFiles()
        try await files.durablyMakeDirectory(path)
        let directory = SnapshotDirectory(path: path, server: Sample.uid(1), cluster: Sample.clusterID)
        var rest = Sample.pieces(40, 1_500_000, 0)[...]
        let written = try await SnapshotWriter(directory: directory, files: files)
            .write(Sample.metadata(9, term: 1), kind: .checkpoint, live: Sample.live([2, 4]), salt: 1) {
                rest.popFirst()
            }
        let promoted = try await written.durablyPromote(files)
        var receiver = try await SnapshotReceiver.begin(
            directory: directory, index: 10, term: 1, length: 5_000, files: files)
        try await receiver.append(at: 0, ByteBuffer(repeating: 1, count: 5_000))
        await #expect(throws: StorageError.self) { try await receiver.finish() }
        let (set, corruptions) = try await SnapshotSet.load(directory: directory, files: files)
        #expect(set.snapshots == [promoted] && set.checkpoints.isEmpty && corruptions.isEmpty)
        try await SnapshotReader.with(promoted, files: files) { (reader) async throws(StorageError) in
            try await reader.verify()
        }
        try await SnapshotSet.durablyRemove([promoted], files: files)
        #expect(try await files.list(path).isEmpty)
    }
}
