import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

@testable import FlotillaLog

/// A fake member that owns a `ServerLog`. Tests set its Raft state and its state machine's status directly.
final class FakeServer: LogOwner {
    let log: ServerLog
    var terms = LogTerms()
    var durable = LogIndex.zero
    var durableTerm = Term(1)
    var committed = LogIndex.zero
    var applied = LogIndex.zero
    var clusterEnd: LogIndex?
    var isLeader = true
    var isDeleted = false

    var canSnapshot = true
    var bytesToSnapshot: Int?
    var isRestoring = false
    var isStopped = false
    var hasReplayedLog = true
    var liveData = (bytes: 0, isFromMachine: true)

    var hasChanged = false
    var isAwake = false
    var wantsSnapshot = false
    var sealCount = 0

    init(_ log: ServerLog) {
        self.log = log
        log.attach(to: self)
    }

    var uid: ServerUID { log.uid }
    var base: LogIndex { terms.baseIndex }
    var last: LogIndex { terms.lastIndex }

    var position: LogPosition {
        LogPosition(
            terms: terms, epoch: LogEpoch(0), durable: durable, durableTerm: durableTerm, committed: committed,
            applied: applied, clusterEnd: clusterEnd, isLeader: isLeader, isDeleted: isDeleted, slot: Int(uid.low))
    }

    var machineStatus: MachineStatus {
        MachineStatus(
            canSnapshot: canSnapshot, bytesToSnapshot: bytesToSnapshot, isRestoring: isRestoring, isStopped: isStopped,
            hasReplayedLog: hasReplayedLog, hasShrunk: false)
    }

    func logChanged() { hasChanged = true }

    /// Appends durable entries of 100 bytes each. Committed entries are also applied.
    func append(_ count: Int, committing: Bool = true) {
        log.table.append(entries((1...count).map { last + $0 }), first: last.next, count: count)
        terms.append(count: count, term: 1)
        durable = last
        if committing { (committed, applied) = (last, last) }
    }
}
