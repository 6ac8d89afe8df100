import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Consecutive committed entries of one member, and the results of applying them.
///
/// The engine prepares a batch, runs the batch on the event loop or in a `MachineJob`, and then finishes the batch. The
/// three steps are always inlined, because a node with many clusters applies most entries one at a time.
struct ApplyBatch: ~Copyable {
    /// What the engine has decided before the batch runs.
    struct Plan {
        var first = LogIndex.zero
        var last = LogIndex.zero
        /// The entry that adds the member to its cluster, if the batch ends with that entry.
        var joined: LogIndex?
        /// Whether a client waits for one of the replies.
        var isAwaited = false
        /// Whether the replies are compared with the replies of other members.
        var isCompared = false
        /// Whether the entries may have been applied before a restart.
        var areEffectsSkipped = false
        /// Whether a background job holds a copy of the state, so that a command may cause a copy-on-write.
        var mayCopy = false
        var isProven = false
    }

    let plan: Plan
    /// The first contiguously stored run of entries. Most batches have no `laterRuns`.
    private var entries: ByteBuffer
    var laterRuns: [ByteBuffer]?
    private(set) var version: MachineVersion
    private(set) var pace: ApplyPace
    private(set) var applied: LogIndex
    private(set) var appliedTerm: Term
    private(set) var appliedBytes = 0
    /// The replies, or `nil` if they are neither awaited nor compared.
    var replies: Replies?
    var effects = Effects()
    private(set) var failure: MachineFailure?
    private(set) var nanoseconds: UInt64 = 0
    /// The duration of a call that has probably copied the state.
    private(set) var copyingNanoseconds: UInt64?

    @inline(__always)
    init(_ plan: Plan, entries: consuming ByteBuffer, of server: HostedServer) {
        self.plan = plan
        self.entries = entries
        (applied, appliedTerm, version, pace) = (server.applied, server.appliedTerm, server.machineVersion, server.pace)
        if let gate = server.gate { effects.progress = gate.progress }
    }

    /// Applies the entries in small calls, until all are applied, `limit` nanoseconds have passed, the replies are
    /// large, or the state machine has failed. Uses nothing that the event loop owns.
    @inline(__always)
    mutating func run(on machine: HostedMachine, for limit: UInt64, stopwatch: () -> UInt64) {
        if plan.first == plan.last, !plan.mayCopy, pace.skipsTiming() {
            nanoseconds = UInt64(pace.entryNanoseconds)
            return apply(entries, to: machine)
        }
        let began = stopwatch()
        var nextRun = 0
        repeat {
            if entries.readableBytes == 0, let laterRuns {
                entries = laterRuns[nextRun]
                nextRun += 1
            }
            let before = applied
            apply(entries.readEntries(atMost: min(pace.entriesPerCall, machine.longestRun)), to: machine)
            let taken = stopwatch() - began - nanoseconds
            if plan.mayCopy, pace.isStall(entries: applied - before, nanoseconds: taken) { copyingNanoseconds = taken }
            pace.note(entries: applied - before, nanoseconds: taken, isProven: plan.isProven)
            nanoseconds += taken
        } while applied < plan.last && failure == nil && nanoseconds < limit && !hasLargeReplies
    }

    private var hasLargeReplies: Bool { replies?.ends.last ?? 0 >= MachineJob.outputBytes }

    @inline(__always)
    private mutating func apply(_ entries: ByteBuffer, to machine: HostedMachine) {
        appliedBytes += entries.readableBytes
        do throws(MachineFailure) {
            (applied, appliedTerm) = try machine.apply(entries, version: &version, replies: &replies, effects: &effects)
        } catch {
            applied = max(applied, error.index.previous)
            failure = error
        }
    }
}
