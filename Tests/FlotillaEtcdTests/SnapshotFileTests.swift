import Foundation
import NIOCore
import TestSupport
import Testing

@testable import EtcdFile

/// Tests the reader and the writer of etcd's snapshot files.
///
/// etcd 3.5.1 and 3.6.6 wrote the files in `Tests/Etcd/Snapshots`, and `contents.json` lists what both served. The
/// stores have binary keys, leases, a compaction, a value on overflow pages and a final deletion.
@Suite struct SnapshotFileTests {
    private struct Memory: ByteSource {
        var bytes: ByteBuffer
        var byteCount: Int { bytes.readableBytes }

        func read(at offset: Int, count: Int) -> ByteBuffer {
            guard let slice = bytes.getSlice(at: offset, length: count) else {
                preconditionFailure("a read beyond the end")
            }
            return slice
        }
    }

    private struct Contents: Decodable {
        struct Key: Decodable { var key, value: Data, createRevision, modRevision, version, lease: Int64 }
        var revision: Int64
        var leases: [String: Int64]
        var keys: [Key]
    }

    private static func fixture(_ name: String) throws -> Data {
        try Data(contentsOf: URL(fileURLWithPath: #filePath + "/../../Etcd/Snapshots/\(name)").standardized)
    }

    private func read(
        _ bytes: ByteBuffer, checksHash: Bool = true
    ) throws -> (file: EtcdSnapshotReader, keys: [KeyRecord]) {
        let file = try EtcdSnapshotReader(Memory(bytes: bytes), checksHash: checksHash)
        var keys: [KeyRecord] = []
        try file.visitKeys { keys.append($0) }
        return (file, keys.sorted { $0.key.readableBytesView.lexicographicallyPrecedes($1.key.readableBytesView) })
    }

    private func record(_ number: Int, valueBytes: Int = 10) -> KeyRecord {
        var record = KeyRecord(key: ByteBuffer(integer: Int32(number)))
        record.value = ByteBuffer(repeating: UInt8(truncatingIfNeeded: number), count: valueBytes)
        (record.createRevision, record.revision, record.version) = (2, Int64(2 + number * 7 % 50), 3)
        record.lease = Int64(number % 3 - 1)
        return record
    }

    private func written(_ records: [KeyRecord], at revision: Int64 = 100) throws -> ByteBuffer {
        var template = Array((NSTemporaryDirectory() + "flotilla-etcd-file.XXXXXX").utf8CString)
        let file = PlainFile(empty: mkstemp(&template), name: "a temporary file")
        unlink(template)
        var writer = EtcdSnapshotWriter(revision: revision, recordCount: records.count, file: file)
        writer.add(LeaseRecord(id: 1, seconds: 60))
        for record in records { try writer.add(record) }
        var (stream, bytes) = (try writer.finish(), ByteBuffer())
        while let next = try stream.next() { bytes.writeImmutableBuffer(next) }
        #expect(bytes.readableBytes == stream.byteCount + 32)
        return bytes
    }

    @Test(arguments: ["3.5.db", "3.6.db", "3.6-auth.db"])
    func `a file of etcd has the keys and leases that etcd served`(name: String) throws {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let expected = try decoder.decode(Contents.self, from: Self.fixture("contents.json"))
        let (file, keys) = try read(ByteBuffer(bytes: Self.fixture(name)))
        #expect(file.revision == expected.revision && file.hasAuthentication == name.contains("auth"))
        #expect(Dictionary(uniqueKeysWithValues: file.leases.map { ("\($0.id)", $0.seconds) }) == expected.leases)
        let records = expected.keys.map { key in
            var record = KeyRecord(key: ByteBuffer(bytes: key.key))
            (record.value, record.version, record.lease) = (ByteBuffer(bytes: key.value), key.version, key.lease)
            (record.createRevision, record.revision) = (key.createRevision, key.modRevision)
            return record
        }
        #expect(keys == records && file.keyCount == records.count)
    }

    @Test(arguments: [(0, 0), (1, 0), (50, 20_000), (122, 3_000), (15_000, 2_100)])
    func `a written file is read back`(count: Int, valueBytes: Int) throws {
        let records = (0..<count).map { record($0, valueBytes: valueBytes) }
        let (file, keys) = try read(try written(records))
        #expect(keys == records && file.revision == 100)
        // Lease -1 was not added, and so counts as ended.
        #expect(file.leases.map(\.seconds) == (count == 0 ? [60] : [60, 2]))
    }

    @Test func `each kind of corruption has its own error`() throws {
        let intact = try written((0..<20).map { record($0, valueBytes: 1_000) })
        func expect(_ text: String, checksHash: Bool = false, _ corruption: (inout ByteBuffer) -> Void) {
            var bytes = intact
            corruption(&bytes)
            let error = #expect(throws: EtcdFileError.self) { try read(bytes, checksHash: checksHash) }
            #expect(error?.description.contains(text) == true, "\(String(describing: error))")
        }
        let (leaf, branch) = (
            2 * 4_096, try #require((2..<20).first { intact.readableBytesView[$0 * 4_096 + 8] == 1 }) * 4_096
        )
        expect("hash does not match", checksHash: true) { $0.setString("x", at: leaf + 4_000) }
        expect("has no hash", checksHash: true) { $0.moveWriterIndex(to: $0.writerIndex - 32) }
        expect("not a snapshot of etcd") { $0 = ByteBuffer() }
        expect("not a snapshot of etcd") { for page in 0...1 { $0.setString("x", at: page * 4_096 + 40) } }
        expect("big-endian") { $0.setInteger(BoltFormat.magic, at: 16, endianness: .big) }
        expect("truncated") { $0.moveWriterIndex(to: 3 * 4_096) }
        expect("referred to twice") { $0.setInteger(branch / 4_096, at: branch + 24, endianness: .little) }
        expect("refers to page 9999") { $0.setInteger(9_999, at: branch + 24, endianness: .little) }
        expect("page 2 is corrupted: an element is out of bounds") { $0.setString("xx", at: leaf + 28) }
        expect("not in order") { bytes in
            // Swap the first two children.
            bytes.setInteger(3, at: branch + 24, endianness: .little)
            bytes.setInteger(2, at: branch + 40, endianness: .little)
        }
        expect("page 2 has an invalid record") { $0.setInteger(UInt8(7), at: leaf + 16 + 3 * 16 + 17) }
        var newer = ByteBuffer(bytes: try Self.fixture("3.6.db"))
        for range in Array(newer.readableBytesView).ranges(of: Array("3.6.0".utf8)) {
            newer.setString("3.8", at: range.lowerBound)
        }
        expect("etcd 3.8") { $0 = newer }
    }

    /// `make etcd-fuzz` sets `FLOTILLA_TEST_SECONDS` to continue with further seeds.
    @Test func `the reader rejects or reads a mutated file, and never traps`() throws {
        let seconds = ProcessInfo.processInfo.environment["FLOTILLA_TEST_SECONDS"].flatMap { Int($0) } ?? 0
        let end = ContinuousClock.now + .seconds(seconds)
        let files =
            try ["3.5.db", "3.6-auth.db"].map { ByteBuffer(bytes: try Self.fixture($0)) } + [
                written((0..<300).map { record($0) })
            ]
        var (seed, rejected) = (UInt64(0), 0)
        while seed < 2_000 || .now < end {
            seed += 1
            do { _ = try read(mutated(files[Int(seed % 3)], seed: seed), checksHash: false) } catch is EtcdFileError {
                rejected += 1
            }
        }
        #expect(rejected > seed / 10 && rejected < seed)
        if seconds > 0 { print("\(seed) files were read, and \(rejected) were rejected") }
    }

    private func mutated(_ intact: ByteBuffer, seed: UInt64) -> ByteBuffer {
        var (bytes, state) = (intact, seed)
        func random(below limit: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % limit
        }
        for _ in 0...random(below: 4) {
            // Prefer the start of a page, which has the header and the offsets.
            let offset =
                random(below: bytes.readableBytes / 4_096) * 4_096
                + random(below: [16, 80, 400, 4_088][random(below: 4)])
            switch random(below: 4) {
            case 0: bytes.setInteger(UInt8(random(below: 256)), at: offset)
            case 1: bytes.setInteger(UInt32(random(below: 24)), at: offset & ~3, endianness: .little)
            case 2:
                bytes.setInteger([UInt32.max, 1 << 31, 4_096][random(below: 3)], at: offset & ~3, endianness: .little)
            default: bytes.setInteger([UInt64.max, 1 << 63, 0][random(below: 3)], at: offset & ~7, endianness: .little)
            }
        }
        for page in [0, 4_096] where random(below: 8) > 0 {
            guard let meta = bytes.getSlice(at: page + 16, length: BoltFormat.metaBytes) else { continue }
            bytes.setInteger(BoltFormat.checksum(of: meta), at: page + 16 + BoltFormat.metaBytes, endianness: .little)
        }
        if random(below: 50) == 0 { bytes.moveWriterIndex(to: random(below: bytes.readableBytes)) }
        return bytes
    }
}
