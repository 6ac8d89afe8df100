import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// The work for which the engine lends a member's state machine to a worker thread.
///
/// The unchecked `Sendable` conformance is safe because only one thread uses a job at a time: the worker thread during
/// `run`, and the event loop before and afterwards.
package final class MachineJob: @unchecked Sendable {
    /// The time after which a job makes no further call.
    static let nanoseconds: UInt64 = 5_000_000
    /// The size of the replies or results after which a job makes no further call.
    static let outputBytes = 1 << 20

    /// The work, which is either a batch of entries or queries.
    var batch: ApplyBatch?
    let queries: QueryRun?
    let machine: HostedMachine
    /// The member and its entries or queries, for attributing a crash or a slow call.
    package let call: ApplyMark.Range
    let progress = ApplyProgress()
    /// How long `run` took.
    private(set) var spent: UInt64 = 0

    init(_ batch: consuming ApplyBatch, on machine: HostedMachine, of uid: ServerUID) {
        call = ApplyMark.Range(uid: uid, indexes: batch.plan.first...batch.plan.last)
        batch.effects.progress = progress
        self.batch = consume batch
        (queries, self.machine) = (nil, machine)
    }

    init(_ queries: QueryRun, on machine: HostedMachine, of uid: ServerUID) {
        call = ApplyMark.Range(.query, of: uid)
        (self.queries, self.machine) = (queries, machine)
    }

    /// Runs the application's code. A job of queries may be returned to the engine after a trap in this method.
    package func run(stopwatch: () -> UInt64) {
        let began = stopwatch()
        queries?.run(on: machine, for: Self.nanoseconds, stopwatch: stopwatch)
        batch?.run(on: machine, for: Self.nanoseconds, stopwatch: stopwatch)
        spent = stopwatch() - began
    }
}
