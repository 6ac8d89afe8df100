import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Checks that a valid batch or record fails verification at any other offset or in any other file.
@Suite struct MisplacedRecordTests {
    private let block = 4_096

    @Test func `a batch that is copied to another offset in its file is rejected`() async throws {
        let small = try await SmallLog.make(sealed: true)
        let from = small.offsets[1]
        let to = small.offsets[3]
        let error = await #expect(throws: StorageError.self) {
            try await recover(
                small.changed { bytes in
                    bytes.replaceSubrange(to..<to + block, with: Array(bytes[from..<from + block]))
                })
        }
        #expect(error?.corruptions.first?.offset == UInt64(to))
        #expect(error?.corruptions.first?.kind == .batchHeader)
    }

    @Test func `a record that is moved to another offset in its batch is rejected`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        await log.write(Sample.hardState(1, term: 1), Sample.hardState(1, term: 2))
        await log.seal()
        log.disk.change(log.path(1)) { bytes in
            // Swap the two 56-byte records that follow the batch's header.
            let start = 2 * 4_096 + 32
            let first = Array(bytes[start..<start + 56])
            bytes.replaceSubrange(start..<start + 56, with: Array(bytes[start + 56..<start + 112]))
            bytes.replaceSubrange(start + 56..<start + 112, with: first)
        }
        let error = await #expect(throws: StorageError.self) { try await recover(log.disk) }
        #expect(error?.corruptions.first?.kind == .recordEnvelope)
    }

    @Test func `a batch that is copied from another log file is rejected`() async throws {
        let log = try await filledLog()
        let first = log.disk.contents(log.path(1))
        log.disk.change(log.path(2)) { bytes in
            bytes.replaceSubrange(block..<2 * block, with: Array(first[block..<2 * block]))
        }
        let error = await #expect(throws: StorageError.self) { try await recover(log.disk) }
        #expect(error?.corruptions.contains { $0.file == log.path(2) } == true)
    }

    @Test func `batches from a file with the same sequence number but another salt are rejected`() async throws {
        // Change only the salt in the file header, so that the batches appear to come from another file of the same
        // node.
        let small = try await SmallLog.make(sealed: true)
        let other = small.disk.contents(small.path)
        let salted = small.changed { bytes in
            var header = Array(bytes[0..<60])
            header[24] ^= 0xff
            let checksum = Checksum.crc32c(header)
            withUnsafeBytes(of: checksum.littleEndian) { header += $0 }
            bytes.replaceSubrange(0..<64, with: header)
            bytes.replaceSubrange(2_048..<2_112, with: header)
        }
        #expect(salted.contents(small.path) != other)
        // No batch is valid with the new salt, so recovery finds no batches in the file.
        let found = try await recover(salted)
        #expect(found.values.servers.isEmpty && found.node.report.batches == 0)
    }

    @Test func `a log file that was renamed to another sequence number is reported as corruption`() async throws {
        let log = try await filledLog()
        log.disk.move(log.path(3), to: nil)
        log.disk.move(log.path(2), to: log.path(3))
        let error = await #expect(throws: StorageError.self) { try await recover(log.disk) }
        #expect(error?.corruptions.map(\.kind).contains(.fileHeader) == true)
    }

    @Test func `a missing log file is reported as corruption`() async throws {
        for missing in [1, 2] as [UInt64] {
            let log = try await filledLog()
            log.disk.move(log.path(missing), to: nil)
            let error = await #expect(throws: StorageError.self) { try await recover(log.disk) }
            #expect(error?.corruptions.contains { $0.kind == .fileMissing && $0.file == log.path(missing) } == true)
        }
    }

    /// Returns a write-ahead log that has batches in three files.
    private func filledLog() async throws -> TestLog {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...12 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: 1, body: 9_000))
        }
        #expect(log.disk.contents(log.path(3))[4_096] != 0)
        return log
    }
}
