import FlotillaStorage
import FlotillaWire
import Testing

/// Tests two power failures: the first during the last batch of a log file, and the second during the first batch of
/// the next file.
@Suite struct RepeatedPowerFailureTests {
    @Test(arguments: [1, 2, 3]) func `a log accepts commands after two crashes`(preparedFiles: Int) async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = preparedFiles
        settings.maxTotalBytes = UInt64(preparedFiles + 1) * settings.fileBytes
        try settings.validate()
        let first = try await TestLog(settings: settings)
        await first.write(.serverCreated(Sample.creation(1)))
        await first.write(Sample.entries(1, 1...1, term: 1, body: 15_000))
        let before = first.disk.contents(first.path(1))
        await first.write(Sample.entries(1, 2...2, term: 1, body: 15_000))
        // Tear the last batch, so that only its first two blocks have reached the disk.
        let after = first.disk.contents(first.path(1))
        let place = try #require((0..<before.count).first { before[$0] != after[$0] }) / 4_096 * 4_096
        first.disk.change(first.path(1)) { bytes in for place in place + 8_192..<bytes.count { bytes[place] = 0 } }

        let one = try await recover(first.disk, settings: settings)
        #expect(one.values.servers[0].last == 1)
        let second = try await TestLog(on: one.disk, start: one.node.start, settings: settings)
        await second.write(Sample.entries(1, 2...2, term: 2, body: 15_000))
        // Tear the first batch of the second file by zeroing its first block.
        second.disk.change(second.path(2)) { bytes in for place in 4_096..<8_192 { bytes[place] = 0 } }

        let two = try await recover(second.disk, settings: settings)
        #expect(two.values.servers[0].last == 1)
        let third = try await TestLog(on: two.disk, start: two.node.start, settings: settings)
        // Simulate the node's `Kernel`: release each full file immediately, as if its entries were in segments. This
        // includes the files that were full before the restart.
        var released: UInt64 = 0
        func release() async {
            let closed = third.notices.flatMap { $0 }.reduce(two.node.closedFiles.last?.sequence ?? 0) {
                if case .fileClosed(let file) = $1 { max($0, file.sequence) } else { $0 }
            }
            guard closed > released else { return }
            released = closed
            await third.write(.filesReleased(oldest: closed + 1))
        }
        await third.write(Sample.entries(1, 2...2, term: 3, body: 100))
        await release()
        for _ in 0..<5 { await third.settle() }
        #expect(!third.log.status.waitingForFile)
        #expect(
            !third.log.status.limitReached,
            "commands are refused for good: \(third.log.status), closed at the start \(two.node.closedFiles.map(\.sequence)), released \(released)"
        )
        let again = try await recover(third.disk, settings: settings)
        let fourth = try await TestLog(on: again.disk, start: again.node.start, settings: settings)
        await fourth.write(Sample.entries(1, 3...3, term: 4, body: 100))
        if let closed = again.node.closedFiles.last?.sequence { await fourth.write(.filesReleased(oldest: closed + 1)) }
        #expect(
            !fourth.log.status.limitReached, "nor does another start help: \(again.node.closedFiles.map(\.sequence))")
    }
}
