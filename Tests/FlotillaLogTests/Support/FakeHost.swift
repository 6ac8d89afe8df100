import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

@testable import FlotillaLog

/// A `LogHost` without a disk, a network or a `RaftServer`. Tests set its state directly, and read the store's actions
/// as short strings.
final class FakeHost: LogHost {
    struct Job {
        let server: ServerUID
        let work: StorageJob.Work
        let token: LogJob
    }

    var now = Instant.zero
    var isWALAtLimit = false
    var isWALBlocked = false
    var isDiskTight = false
    var appliedBytes = 0
    var servers: [FakeServer] = []
    var quarantined: [LostServer] = []
    var otherMembers = [memberA, memberB]
    var membersDown: Set<ServerUID> = []
    var followerMatch = LogIndex.zero
    /// Called when the store reports `snapshotEnded`, which would make a real leader probe the member.
    var onProbe: (FakeServer, ServerUID) -> Void = { _, _ in }

    /// The jobs that have started and have not ended.
    var jobs: [Job] = []
    /// The snapshot chunks that the store has queued, and for which the test has not called `confirmSending` yet.
    var queuedChunks: [SnapshotPart] = []
    let records = Journal()
    let messages = Journal()
    let steps = Journal()
    let events = Journal()
    private(set) var fatalErrors: [StorageError] = []

    var disk: DiskStatus {
        DiskStatus(
            isWALAtLimit: isWALAtLimit, isWALBlocked: isWALBlocked, isTight: isDiskTight, reserveBytes: 8_000,
            appliedBytes: appliedBytes)
    }

    /// Returns a constant that gives every period between disk usage checks its maximum length.
    func nextRandom() -> UInt64 { 25 }
    func server(_ uid: ServerUID) -> FakeServer? { servers.first { $0.uid == uid } }
    func quarantinedServer(_ uid: ServerUID) -> LostServer? { quarantined.first { $0.uid == uid } }
    func position(of server: FakeServer) -> LogPosition { server.position }
    func machineStatus(of server: FakeServer) -> MachineStatus { server.machineStatus }
    func liveData(of server: FakeServer) -> (bytes: Int, isFromMachine: Bool) { server.liveData }

    func members(of server: FakeServer) -> [(uid: ServerUID, isUp: Bool)] {
        otherMembers.map { ($0, !membersDown.contains($0)) }
    }

    func follower(_ uid: ServerUID, of server: FakeServer) -> (match: LogIndex, isUp: Bool)? {
        otherMembers.contains(uid) ? (followerMatch, !membersDown.contains(uid)) : nil
    }

    func start(_ work: StorageJob.Work, for uid: ServerUID, as job: LogJob) {
        jobs.append(Job(server: uid, work: work, token: job))
    }

    func send(_ message: LogMessage, from server: FakeServer) {
        messages.add(message.summary)
        if case .chunk(let part, _) = message { queuedChunks.append(part) }
    }

    func step(_ server: FakeServer, _ event: FlotillaConsensus.Event) {
        switch event {
        case .compacted(let index): server.terms.compact(through: index)
        case .snapshotEnded(let member):
            steps.add("probe \(member.letter)")
            onProbe(server, member)
        default: steps.add("\(event)")
        }
    }

    func releaseMemory(of server: FakeServer) {
        server.log.table.release(through: server.log.lastReleasableEntry(settled: server.applied, base: server.base))
    }

    func append(_ record: WALRecord) { records.add(record.summary) }
    func sealBatch(of server: FakeServer) { server.sealCount += 1 }
    func wake(_ server: FakeServer) { server.isAwake = true }
    func takeSnapshotSoon(of server: FakeServer) { server.wantsSnapshot = true }
    func report(_ event: LogEvent, of server: FakeServer) { events.add(event.summary) }
    func endNode(because error: StorageError) { fatalErrors.append(error) }
}

/// Records the store's actions of one kind until a test drains and checks them.
final class Journal {
    private var lines: [String] = []

    func add(_ line: String) { lines.append(line) }
    func drain() -> [String] { exchange(&lines, with: []) }
}
