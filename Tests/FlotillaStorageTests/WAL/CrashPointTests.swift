import FlotillaStorage
import FlotillaWire
import Testing

/// Simulates a power failure after each file operation of the write-ahead log in turn. Only synced data survives.
@Suite struct CrashPointTests {
    @Test(arguments: [WALWriteMode.dataSync, .direct])
    func `confirmed records survive a crash after any operation`(mode: WALWriteMode) async throws {
        var operations = 0
        while true {
            let blank = MemoryFileSystem()
            let log = try await TestLog(on: blank, mode: mode)
            log.disk.die(after: operations)
            await work(log)
            let finished = log.failures.isEmpty
            var confirmed: LogIndex = .zero
            var term: Term = .zero
            for notice in log.notices.flatMap({ $0 }) {
                if case .entries(_, _, let through, _) = notice { confirmed = through }
                if case .hardState(_, let state) = notice { term = state.term }
            }
            log.disk.losePower()
            let first = try await recover(log.disk)
            if confirmed > .zero { #expect(first.values.servers.first?.last == confirmed, "after \(operations)") }
            if term > .zero { #expect((first.values.servers.first?.hardState.term ?? .zero) >= term) }
            #expect(try await recover(first.disk).values == first.values)
            try await goOn(first.disk, first.node.start, mode, behind: first.values)
            if finished { return }
            operations += 1
        }
    }

    /// Recovery must never mistake the old data in a reused file for new batches.
    @Test(arguments: [WALWriteMode.dataSync, .direct])
    func `confirmed records survive a crash after any operation on reused files`(mode: WALWriteMode) async throws {
        var operations = 0
        while true {
            var reusing = try await ReusingLog(mode: mode)
            reusing.log.disk.die(after: operations)
            await reusing.log.write(.serverCreated(Sample.creation(1)))
            for _ in 1...18 { await reusing.append() }
            for keepsNames in [false, true] {
                let disk = MemoryFileSystem(copying: reusing.log.disk, handler: { _ in })
                disk.losePower(keepingNames: keepsNames)
                let first = try await recover(disk, bases: reusing.bases)
                if reusing.confirmed > .zero {
                    #expect(first.values.servers.first?.last == reusing.confirmed, "after \(operations)")
                }
                #expect(try await recover(first.disk, bases: reusing.bases).values == first.values)
                try await goOn(first.disk, first.node.start, mode, behind: first.values, reusing.bases)
            }
            if reusing.log.failures.isEmpty {
                #expect(reusing.log.disk.contents(reusing.log.path(reusing.current))[56] == 1)
                return
            }
            operations += 1
        }
    }

    private func work(_ log: TestLog) async {
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...14 as ClosedRange<UInt64> {
            await log.write(
                Sample.entries(1, index...index, term: index, body: 7_000), Sample.hardState(1, term: index))
        }
    }

    /// Restarts the log and appends an entry, and checks that the entry survives another power failure.
    private func goOn(
        _ disk: MemoryFileSystem, _ start: WALStart, _ mode: WALWriteMode, behind values: RecoveredValues,
        _ bases: [ServerUID: RecoveredBase] = [:]
    ) async throws {
        guard let last = values.servers.first?.last.rawValue else { return }
        let log = try await TestLog(on: disk, start: start, mode: mode)
        await log.write(Sample.entries(1, last + 1...last + 1, term: 99))
        log.disk.losePower()
        #expect(try await recover(log.disk, bases: bases).values.servers.first?.last.rawValue == last + 1)
    }
}
