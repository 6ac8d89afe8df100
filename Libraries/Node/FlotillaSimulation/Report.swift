import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Statistics of one or more simulations: which faults happened, and which states were reached.
package struct Report: Equatable, Sendable {
    package var worlds = 0
    package var virtualNanoseconds: UInt64 = 0
    package var happenings: UInt64 = 0
    package var faults: [String: Int] = [:]

    package var attempts = 0
    package var answers = 0
    package var unknown = 0
    package var followerReads = 0
    /// The number of local queries that members answered without contacting the leader. `refusedLocalReads` counts the
    /// local queries that they rejected.
    package var localReads = 0
    package var refusedLocalReads = 0
    /// The number of `RequestFuzzer` requests that succeeded. `refusedInquiries` counts those that returned an error.
    package var inquiries = 0
    package var refusedInquiries = 0
    /// The number of disks that the offline checker `Doctor` has examined.
    package var examinations = 0
    /// The number of members that halted while their node ran old or incomplete state machine code, or was above its
    /// memory limit. `handlerCalls` counts the handler calls that state machines requested.
    package var halted = 0
    package var handlerCalls = 0
    /// The number of client sessions that were opened. `expiredSessions` counts the commands that were rejected because
    /// their session had expired.
    package var sessions = 0
    package var expiredSessions = 0
    /// The number of commands that were resent while their client was waiting. `abandonedCommands` counts those resent
    /// after the client had stopped waiting.
    package var copies = 0
    package var abandonedCommands = 0
    /// The number of commands that were sent with low priority.
    package var lowCommands = 0
    /// The number of messages that state machines sent to sessions.
    package var messages = 0
    /// The number of log entries that notified state machines of timer, session and node events.
    package var machineEvents: UInt64 = 0
    /// The sum of the clusters' final state machine versions. `oldServers` counts the members that halted because their
    /// code was too old.
    package var versionsRisen: UInt64 = 0
    package var oldServers = 0

    package var elections = 0
    package var preVotes: UInt64 = 0
    package var candidacies: UInt64 = 0
    package var truncations = 0
    package var configurations = 0
    package var configurationsUndone = 0
    package var recoveries = 0
    package var tornTails = 0
    package var refusedStarts = 0
    /// The number of members that became `lost` because of corruption. `replacedMembers` counts the members that a
    /// leader replaced.
    package var lostServers = 0
    package var replacedMembers = 0
    /// The number of reads of members' segment and snapshot files that failed.
    package var failedReads = 0
    /// The number of corrupted entries that were repaired with copies from other members.
    package var repairedEntries = 0
    package var logFailures = 0
    package var slowDisks = 0
    package var leadershipsLeft: UInt64 = 0
    package var hungDisks = 0
    package var segmentsWritten: UInt64 = 0
    package var segmentsRemoved: UInt64 = 0
    package var segmentsRewritten: UInt64 = 0
    package var snapshotsWritten: UInt64 = 0
    package var snapshotsInstalled: UInt64 = 0
    package var checkpoints = 0
    package var checkpointsPromoted = 0
    package var entriesFetched: UInt64 = 0
    package var undecidedHistories = 0
    package var configurationsSearched = 0
    /// The longest that clusters took to serve again after the last fault, in nanoseconds.
    package var slowestRecovery: UInt64 = 0

    package init() {}

    mutating func note(_ counters: ServerCounters) {
        preVotes += counters.preVotes
        candidacies += counters.elections
        segmentsWritten += counters.segmentsWritten
        segmentsRemoved += counters.segmentsRemoved
        segmentsRewritten += counters.segmentsRewritten
        snapshotsWritten += counters.snapshotsWritten
        snapshotsInstalled += counters.snapshotsInstalled
        entriesFetched += counters.entriesFetched
        leadershipsLeft += counters.leadershipsLeft
        machineEvents += counters.machineEvents
    }

    mutating func note(_ job: StorageJob) {
        switch job.work {
        case .snapshot(let order) where order.kind == .checkpoint: checkpoints += 1
        case .promote: checkpointsPromoted += 1
        default: break
        }
    }

    mutating func note(_ recovery: RecoveryReport) {
        recoveries += 1
        if recovery.tornBytes > 0 { tornTails += 1 }
    }

    mutating func note(_ disk: DiskFaultCounts) {
        count("syncs failed", disk.failedSyncs)
        count("disks that stood still", disk.stalls)
        count("writes failed", disk.failedWrites)
        count("reads failed", disk.failedReads)
        count("sectors gone bad", disk.badSectors)
        count("segments gone", disk.lostFiles)
        count("operations on servers' files late", disk.lateOperations)
        count("operations refused for space", disk.refusedForSpace)
        count("operations cut off", disk.cutOffOperations)
        count("unsynced sectors lost", disk.lostSectors)
        count("sectors torn", disk.tornSectors)
        count("names undone", disk.lostNameChanges)
        count("bits flipped", disk.flippedBits)
        count("writes lost", disk.lostWrites)
        count("writes misdirected", disk.misdirectedWrites)
    }

    /// Counts a node's response to the request fuzzer.
    mutating func count(_ response: ClientResponse) {
        if case .error = response { refusedInquiries += 1 } else { inquiries += 1 }
    }

    mutating func count(_ kind: String, _ number: Int = 1) {
        if number > 0 { faults[kind, default: 0] += number }
    }

    /// The situations that a long series of simulations should reach, and how often each was reached.
    package var coverage: [(state: String, count: Int)] {
        [
            ("pre-votes", Int(preVotes)),
            ("candidacies", Int(candidacies)),
            ("elections won", elections),
            ("logs truncated", truncations),
            ("configurations adopted", configurations),
            ("configurations undone", configurationsUndone),
            ("recoveries of a data directory", recoveries),
            ("recoveries with a torn tail", tornTails),
            ("damaged logs refused", refusedStarts),
            ("damaged servers left out", lostServers),
            ("lost members replaced", replacedMembers),
            ("reads that failed and were repeated", failedReads),
            ("damaged entries fetched from other members", repairedEntries),
            ("logs failed while running", logFailures),
            ("disks that were found too slow", slowDisks),
            ("leaders that stepped aside for a stalled disk", Int(leadershipsLeft)),
            ("nodes ended by a hung disk", hungDisks),
            ("segments written", Int(segmentsWritten)),
            ("segments removed", Int(segmentsRemoved)),
            ("segments rewritten", Int(segmentsRewritten)),
            ("snapshots written", Int(snapshotsWritten)),
            ("snapshots installed", Int(snapshotsInstalled)),
            ("checkpoints begun", checkpoints), ("checkpoints promoted", checkpointsPromoted),
            ("entries read from segments", Int(entriesFetched)),
            ("queries answered by followers", followerReads),
            ("queries answered without the leader", localReads),
            ("queries refused by a member", refusedLocalReads),
            ("other requests answered", inquiries), ("other requests refused", refusedInquiries),
            ("disks looked at in the end", examinations),
            ("servers without their machine", halted), ("handlers called", handlerCalls), ("sessions begun", sessions),
            ("rejections for a session that ended", expiredSessions), ("commands sent once more", copies),
            ("commands sent when nobody waited", abandonedCommands), ("commands of low priority", lowCommands),
            ("machines told of timers, sessions and nodes", Int(machineEvents)),
            ("messages of machines to sessions", messages),
            ("versions that machines rose by", Int(versionsRisen)), ("servers whose code was too old", oldServers),
            ("configurations searched in histories", configurationsSearched),
            ("histories left undecided", undecidedHistories),
        ]
    }

    /// Adds the statistics of another report.
    package mutating func add(_ other: Report) {
        worlds += other.worlds
        virtualNanoseconds += other.virtualNanoseconds
        happenings += other.happenings
        for (kind, number) in other.faults { count(kind, number) }
        attempts += other.attempts
        answers += other.answers
        unknown += other.unknown
        followerReads += other.followerReads
        localReads += other.localReads
        refusedLocalReads += other.refusedLocalReads
        inquiries += other.inquiries
        refusedInquiries += other.refusedInquiries
        examinations += other.examinations
        halted += other.halted
        handlerCalls += other.handlerCalls
        sessions += other.sessions
        expiredSessions += other.expiredSessions
        copies += other.copies
        abandonedCommands += other.abandonedCommands
        lowCommands += other.lowCommands
        messages += other.messages
        machineEvents += other.machineEvents
        versionsRisen += other.versionsRisen
        oldServers += other.oldServers
        elections += other.elections
        preVotes += other.preVotes
        candidacies += other.candidacies
        truncations += other.truncations
        configurations += other.configurations
        configurationsUndone += other.configurationsUndone
        recoveries += other.recoveries
        tornTails += other.tornTails
        refusedStarts += other.refusedStarts
        lostServers += other.lostServers
        replacedMembers += other.replacedMembers
        failedReads += other.failedReads
        repairedEntries += other.repairedEntries
        logFailures += other.logFailures
        slowDisks += other.slowDisks
        leadershipsLeft += other.leadershipsLeft
        hungDisks += other.hungDisks
        segmentsWritten += other.segmentsWritten
        segmentsRemoved += other.segmentsRemoved
        segmentsRewritten += other.segmentsRewritten
        snapshotsWritten += other.snapshotsWritten
        snapshotsInstalled += other.snapshotsInstalled
        checkpoints += other.checkpoints
        checkpointsPromoted += other.checkpointsPromoted
        entriesFetched += other.entriesFetched
        undecidedHistories += other.undecidedHistories
        configurationsSearched += other.configurationsSearched
        slowestRecovery = max(slowestRecovery, other.slowestRecovery)
    }
}
