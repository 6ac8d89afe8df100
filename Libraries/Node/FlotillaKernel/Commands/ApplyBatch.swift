import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Consecutive committed entries of one member, and the results of applying them.
///
/// The kernel prepares a batch, runs the batch on the event loop or in a `MachineJob`, and then finishes the batch. The
/// event loop reuses one instance, so that applying entries allocates no memory.
final class ApplyBatch {
    /// What the kernel has decided before the batch runs.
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

    private(set) var plan = Plan()
    /// The entries in contiguously stored runs.
    var runs: [ByteBuffer] = []
    private(set) var version: MachineVersion = 0
    private(set) var pace = ApplyPace()
    private(set) var applied = LogIndex.zero
    private(set) var appliedTerm = Term.zero
    private(set) var appliedBytes = 0
    /// The replies. Valid only if they are awaited or compared. The type is optional because `HostedMachine` needs it.
    private(set) var replies: Replies? = Replies()
    var effects = Effects()
    var failure: MachineFailure?
    private(set) var nanoseconds: UInt64 = 0
    /// The duration of a call that has probably copied the state.
    private(set) var copyingNanoseconds: UInt64?

    func begin(_ plan: Plan, of server: HostedServer) {
        self.plan = plan
        (applied, appliedTerm, version, pace) = (server.applied, server.appliedTerm, server.machineVersion, server.pace)
        (appliedBytes, nanoseconds, copyingNanoseconds) = (0, 0, nil)
        guard plan.isAwaited || plan.isCompared else { return }
        replies?.begin(keepsReplies: plan.isAwaited, continuing: server.comparison.replies.checksum)
    }

    /// Applies the entries in small calls, until all are applied, `limit` nanoseconds have passed, the replies are
    /// large, or the state machine has failed. Uses nothing that the event loop owns.
    func run(on machine: HostedMachine, for limit: UInt64, stopwatch: () -> UInt64) {
        if plan.first == plan.last, !plan.mayCopy, pace.skipsTiming() {
            nanoseconds = UInt64(pace.entryNanoseconds)
            return apply(runs[0], to: machine)
        }
        let began = stopwatch()
        for var run in runs {
            while run.readableBytes > 0 {
                let before = applied
                apply(run.readEntries(atMost: min(pace.entriesPerCall, machine.longestRun)), to: machine)
                let taken = stopwatch() - began - nanoseconds
                if plan.mayCopy, pace.isStall(entries: applied - before, nanoseconds: taken) {
                    copyingNanoseconds = taken
                }
                pace.note(entries: applied - before, nanoseconds: taken, isProven: plan.isProven)
                nanoseconds += taken
                guard failure == nil, nanoseconds < limit, applied < plan.last, !hasLargeReplies else { return }
            }
        }
    }

    private var hasLargeReplies: Bool { plan.isAwaited && replies?.ends.last ?? 0 >= MachineJob.outputBytes }

    private func apply(_ entries: ByteBuffer, to machine: HostedMachine) {
        appliedBytes += entries.readableBytes
        var unwanted: Replies?
        do throws(MachineFailure) {
            (applied, appliedTerm) =
                plan.isAwaited || plan.isCompared
                ? try machine.apply(entries, version: &version, replies: &replies, effects: &effects)
                : try machine.apply(entries, version: &version, replies: &unwanted, effects: &effects)
        } catch {
            applied = max(applied, error.index.previous)
            failure = error
        }
    }
}
