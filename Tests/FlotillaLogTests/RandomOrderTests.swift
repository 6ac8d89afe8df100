import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaLog

@Suite struct RandomOrderTests {
    @Test(arguments: seeds(quick: 10, full: 200))
    func `no order of host calls, peer messages and job results traps or leaves the log stuck`(seed: UInt64) throws {
        let run = RandomRun(seed: seed)
        for _ in 0..<1_000 { try run.step() }
        try run.checkRecovery()
    }
}

/// Drives a `LogStore` with random operations. The calls from the host obey the store's preconditions, while peer
/// messages and disk errors are arbitrary.
private final class RandomRun: LogScenario {
    let store = makeStore()
    private var random: SplitMix64
    private var lastWALFile: UInt64 = 0

    init(seed: UInt64) {
        random = SplitMix64(seed: seed)
        host.addServer()
        // `unowned` is safe because only the store calls the host.
        host.onProbe = { [unowned store] in store.offerSnapshot(of: $0, to: $1) }
    }

    func step() throws {
        if oneIn(20) { host.servers.reverse() }
        switch number(below: 4) {
        case 0: try changeLog()
        case 1: callStore()
        case 2: receiveMessage()
        default: for _ in 1...2 { endJob() }
        }
        try #require(log.table.firstIndex <= max(log.flushed, server.base).next, "unflushed entries have left memory")
        try #require(log.floor.map { log.snapshot(SnapshotName($0)) != nil } ?? true, "the floor was removed")
    }

    /// Checks that all entries are flushed and all WAL files are released once the faults have ended.
    func checkRecovery() throws {
        for _ in host.servers {
            host.servers.reverse()
            try settle()
            checkTransfers(after: 60)
            if log.work.isInstalling { try installSnapshot() }
            try settle()
            try writeSegment()
            #expect(log.flushed == server.last && !log.work.isWritingSnapshot)
        }
        #expect(store.closedFileCount == 0 && !store.receivers.isFull)
        #expect(host.fatalErrors == [])
    }

    private func changeLog() throws {
        switch number(below: 8) {
        case 0, 1: server.append(1 + number(below: 6), committing: oneIn(2))
        case 2 where server.committed < server.last: truncate(from: pick(server.committed.next, server.last))
        case 3 where !log.work.isWritingSnapshot && server.applied > .zero:
            startSnapshot(pick(.snapshot, .snapshot, .checkpoint))
        case 4, 5:
            if log.work.isInstalling { return try installSnapshot() }
            _ = store.raiseFloor(of: server, to: log.snapshots.newestIndex)
        case 6:
            lastWALFile += 1
            closeWALFile(lastWALFile)
        case 7 where oneIn(5) && !log.work.isInstalling && !host.jobs.contains(where: \.token.blocksStopping):
            replaceServer(isStarting: false)
            replaceServer(isStarting: true)
        default: store.flush(server, through: anyIndex())
        }
    }

    private func callStore() {
        switch number(below: 10) {
        case 0: store.offerSnapshot(of: server, to: anyMember())
        case 1: store.repair(server, after: anyError())
        case 2: _ = store.fillGaps(of: server)
        case 3: store.holdLog(of: server, from: anyIndex(), for: pick(1, 2)) { _ in oneIn(2) }
        case 4: _ = store.holdSnapshot(pick(nil, snapshotName(anyIndex())), of: server, for: pick(1, 2))
        case 5:
            (host.isWALAtLimit, host.isWALBlocked, host.isDiskTight) = (oneIn(4), oneIn(4), oneIn(4))
            host.membersDown = pick([], [], [memberA], [memberA, memberB])
        case 6:
            for part in exchange(&host.queuedChunks, with: []) where part.address.sender == server.uid {
                _ = store.confirmSending(part, from: server, over: connection(isUp: oneIn(2)))
            }
        default:
            retryJobs(after: pick(0, 1, 1, 11))
            store.checkTransfers(of: server)
            store.checkRepairs()
            store.checkLogHolds()
            store.enforceLogFileLimit()
            store.checkDiskUse(of: server) { true }
            store.expireSnapshotHolds(of: server, isConnected: { _ in true }, isWaiting: { _ in false })
        }
    }

    private func receiveMessage() {
        switch number(below: 6) {
        case 0: if oneIn(2) { receiveOffer(pick(anyIndex(), server.last + 20), from: anyMember()) }
        case 1: receiveRequest(for: anyIndex(), at: anyPosition(), from: anyMember())
        case 2, 3:
            let part = SnapshotPart(
                address: address(from: usually(log.incoming?.sender) ?? anyMember()),
                snapshot: usually(log.incoming?.name) ?? snapshotName(anyIndex()),
                position: usually(log.incoming?.awaitedChunk) ?? anyPosition(), content: anyContent())
            store.receive(part, for: server)
        default:
            let first = usually(log.repair?.outstanding.first) ?? anyIndex()
            var bytes = entries(pick([first], [first], [first, anyIndex()]))
            if oneIn(4) { bytes.setInteger(UInt8.max, at: number(below: 100)) }
            if oneIn(3) { bytes.moveWriterIndex(to: pick(0, number(below: 100))) }
            receiveEntries(bytes, first: first, from: usually(log.repair?.askedMember) ?? anyMember())
        }
    }

    private func endJob() {
        guard !host.jobs.isEmpty else { return }
        let job = host.jobs.remove(at: number(below: host.jobs.count))
        // Inject only errors that do not terminate the node.
        let error: StorageError =
            switch job.work {
            case .compact, .examine, .repair, .findGaps, .fillGaps, .readChunk, .verify: anyError()
            case .writeChunk, .commit: pick(.diskFull, .invalidData)
            default: .diskFull
            }
        store.jobEnded(job.token, of: job.server, oneIn(6) ? .failure(error) : .success(anyResult(of: job)))
    }

    private func anyResult(of job: FakeHost.Job) -> StorageOutcome.Value {
        switch job.work {
        case .snapshot(let order):
            let index = order.metadata.index
            return .snapshot(snapshotFile(index, of: job.server, kind: order.kind, live: Int(index.rawValue % 2)))
        case .compact(let order):
            var outcome = CompactionOutcome()
            outcome.needless = order.segments.segments.filter { $0.last <= order.through && oneIn(2) }.map(\.number)
            outcome.isUnfinished = oneIn(4)
            return .compacted(outcome)
        case .examine(let order):
            return .examined(pick([], [order.slice.range.lowerBound], [order.slice.range.upperBound]))
        case .findGaps(let order): return .examined(pick([], [1, 2, 3], [order.snapshot.index]))
        case .readChunk: return .part(anyContent())
        case .writeChunk: return .progress(pick(nil, anyPosition()))
        default: return job.usualResult
        }
    }

    private func number(below limit: Int) -> Int { Int(random.next() % UInt64(limit)) }
    private func oneIn(_ count: Int) -> Bool { number(below: count) == 0 }
    private func pick<Value>(_ values: Value...) -> Value { values[number(below: values.count)] }
    private func usually<Value>(_ value: Value?) -> Value? { oneIn(6) ? nil : value }
    private func anyMember() -> ServerUID { pick(memberA, memberB, stranger) }
    private func anyIndex() -> LogIndex {
        pick(.zero, log.floorIndex, log.floorIndex, server.last, server.last + 1_000)
    }
    private func anyPosition() -> SnapshotPosition {
        pick(.file(offset: pick(0, 100, 1 << 62)), .entries(after: anyIndex()))
    }
    private func anyContent() -> SnapshotPart.Content {
        usually(pick(fileChunk, .entries(entries([1]), more: oneIn(2)))) ?? .gone
    }

    private func anyError() -> StorageError {
        let number = log.segments.segments.randomElement(using: &random)?.number ?? 1
        let file = snapshotFile(anyIndex(), of: server.uid)
        return pick(.corrupt(segment: number, of: server.uid), pick(.diskFull, .corrupt(file), .unreadable(file.path)))
    }
}
