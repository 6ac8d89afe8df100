import FlotillaStorage
import FlotillaWire
import Testing

@Suite struct BitRotTests {
    /// Checks that recovery reports a corrupted byte with its file and offset. The write-ahead log must end with a seal
    /// (an empty batch), so that corruption can't look like a torn write. If recovery succeeds, only the affected
    /// members may be `lost`, and all other state must be unchanged.
    private func expectNoticed(_ disk: MemoryFileSystem, _ small: SmallLog, around place: Int) async {
        do {
            let found = try await recover(disk)
            let corruptions = found.node.lost.compactMap(\.corruption)
            #expect(!(found.node.report.harmless + corruptions).isEmpty, "byte \(place) was accepted silently")
            #expect(found.node.report.harmless.allSatisfy { $0.file == small.path })
            var rest = small.prefixes[small.prefixes.count - 1]
            rest.servers.removeAll { server in found.node.lost.contains { $0.uid == server.creation.uid } }
            #expect(found.values == rest, "byte \(place) changed something")
            if !corruptions.isEmpty { expectNear(corruptions, small, place) }
        } catch let error as StorageError {
            #expect(error.code == .corrupt || error.code == .wrongNode)
            #expect(!error.corruptions.isEmpty, "byte \(place)")
            expectNear(error.corruptions, small, place)
        } catch {
            Issue.record(error)
        }
    }

    private func expectNear(_ corruptions: [Corruption], _ small: SmallLog, _ place: Int) {
        #expect(corruptions.allSatisfy { $0.file == small.path })
        let near = corruptions.contains { corruption in
            Int(corruption.offset) <= place && place < Int(corruption.offset) + max(8_192, Int(corruption.length))
        }
        #expect(near, "byte \(place): \(corruptions)")
    }

    @Test func `a flipped bit in any byte of a write-ahead log file is detected`() async throws {
        let small = try await SmallLog.make(sealed: true)
        let contents = small.disk.contents(small.path)
        // Stop before the seal, the final empty batch. Corruption of the seal looks like a torn write, and loses no
        // data.
        let seal = small.offsets[small.offsets.count - 2]
        for place in 0..<seal where contents[place] != 0 || place % 128 == 5 || place % 4_096 < 64 {
            await expectNoticed(small.changed { $0[place] ^= 1 << UInt8(place % 8) }, small, around: place)
        }
    }

    @Test func `a zeroed sector before the write-ahead log's last batch is detected`() async throws {
        let small = try await SmallLog.make(sealed: true)
        let contents = small.disk.contents(small.path)
        let seal = small.offsets[small.offsets.count - 2]
        for sector in stride(from: 0, to: seal, by: 512)
        where contents[sector..<sector + 512].contains(where: { $0 != 0 }) {
            let rotten = small.changed { bytes in for place in sector..<sector + 512 { bytes[place] = 0 } }
            await expectNoticed(rotten, small, around: sector)
        }
    }

    @Test func `a corrupted entry body is reported with the entry's member, index and offset`() async throws {
        let small = try await SmallLog.make(sealed: true)
        // The third batch begins with one entry of 5,000 bytes.
        let body = small.offsets[2] + 32 + 32 + 24 + 40
        let found = try await recover(small.changed { $0[body + 2_000] ^= 4 })
        let corruption = found.node.lost.first?.corruption
        #expect(corruption?.kind == .entryBody)
        #expect(corruption?.server == Sample.uid(2))
        #expect(corruption?.entries == 1...1)
        #expect(corruption?.offset == UInt64(body - 40))
    }

    @Test func `a truncated write-ahead log file is reported as corruption`() async throws {
        let small = try await SmallLog.make(sealed: true)
        let error = await #expect(throws: StorageError.self) {
            try await recover(small.changed { $0.removeLast(4_096) })
        }
        #expect(error?.corruptions.map(\.kind) == [.fileLength])
    }

    @Test func `a corrupted file header is recovered from its copy`() async throws {
        let small = try await SmallLog.make(sealed: true)
        let found = try await recover(small.changed { bytes in for place in 0..<512 { bytes[place] = 0 } })
        #expect(found.values == small.prefixes[small.prefixes.count - 1])
        #expect(found.node.report.harmless.map(\.offset) == [0])
        let error = await #expect(throws: StorageError.self) {
            try await recover(small.changed { bytes in for place in 0..<4_096 { bytes[place] = 0 } })
        }
        #expect(error?.corruptions.first?.kind == .fileHeader)
    }
}
