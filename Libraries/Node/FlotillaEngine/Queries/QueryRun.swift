import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The unanswered queries of one frame. Only the event loop uses this class.
final class QueryFrame {
    let ticket: WaitingReads.Ticket
    let link: Link
    var queries: QueryBatch.Cursor
    /// The applied index at which the frame's earlier queries were answered, or `nil` if none were answered.
    var answeredAt: LogIndex?

    init(_ ticket: WaitingReads.Ticket, _ queries: QueryBatch.Cursor, on link: Link, answeredAt: LogIndex? = nil) {
        (self.ticket, self.queries, self.link, self.answeredAt) = (ticket, queries, link, answeredAt)
    }
}

/// The ready queries of an application's state machine, and their results. The queries of all frames run in one call
/// on another thread, because each call costs several thread switches.
final class QueryRun {
    let frames: [QueryFrame]
    let context: QueryContext
    private let queries: [QueryBatch.Cursor]
    /// The position in `frames` of the query that is running. The event loop reads the value if a query is slow.
    private let progress = CallProgress()
    /// The outcomes of the first queries, each with the length of its result in `bytes`.
    private(set) var outcomes: [(evaluation: Engine.Evaluation, length: Int)] = []
    private(set) var bytes = ByteBuffer()
    /// Whether `run` has returned. If not, the query after the last outcome has trapped.
    private(set) var hasReturned = false

    init(_ frames: [QueryFrame], at context: QueryContext) {
        self.frames = frames
        self.context = context
        queries = frames.map(\.queries)
    }

    var currentFrame: QueryFrame { frames[progress.position] }

    /// Evaluates queries until all are answered, `limit` nanoseconds have passed, or the results are large. Uses
    /// nothing that the event loop owns.
    func run(on machine: HostedMachine, for limit: UInt64, stopwatch: () -> UInt64) {
        defer { hasReturned = true }
        var timer = StepTimer(began: stopwatch(), limit: limit)
        // A query that traps may leave its buffer in any state, so no query writes to `bytes`.
        var result = ByteBufferAllocator().buffer(capacity: 1 << 10)
        bytes.reserveCapacity(16 << 10)
        outcomes.reserveCapacity(64)
        for frame in queries.indices {
            progress.advance(to: frame)
            var rest = queries[frame]
            while let query = rest.next()?.query {
                result.clear()
                let evaluation = Engine.Evaluation(of: query, by: machine, at: context, into: &result)
                outcomes.append((evaluation, bytes.writeImmutableBuffer(result)))
                if bytes.readableBytes >= MachineJob.outputBytes || timer.isOver(by: stopwatch) { return }
            }
        }
    }
}
