import FlotillaWire
import NIOCore

/// The event loop's state for one pipeline. Collects the results of one event loop tick, and delivers them as a single
/// batch.
final class PipelineRecord {
    typealias Deliver = @Sendable (RawNotifications) -> Void

    let number: Int
    private let deliver: Deliver
    private var collected = RawNotifications()
    /// The number of the pipeline's operations whose results have not been delivered. The record outlives its pipeline
    /// until this count is zero.
    private(set) var openCount = 0
    /// Whether the pipeline was released.
    var isForgotten = false

    init(number: Int, deliver: @escaping Deliver) {
        self.number = number
        self.deliver = deliver
    }

    /// Whether the pipeline was released and all its results have been delivered.
    var isOver: Bool { isForgotten && openCount == 0 }

    func open(_ count: Int) { openCount += count }

    /// Stores the body of a received frame. The replies that are collected next must be slices of this body.
    ///
    /// - Returns: Whether no result has been collected since the last delivery.
    func begin(_ body: ByteBuffer) -> Bool {
        collected.bodies.append(body)
        return collected.items.isEmpty
    }

    /// Adds a successful result, whose reply is the range `reply` of the body last passed to `begin`.
    func collect(_ answered: Answered, at index: LogIndex, _ reply: Range<Int>) {
        collected.add(answered.correlation, isAnswer: answered.kind.isQuery, at: index, reply)
    }

    /// Adds the error of a failed operation.
    ///
    /// - Returns: Whether this is the first result since the last delivery.
    func collect(_ correlation: UInt64, isAnswer: Bool, _ error: FlotillaError) -> Bool {
        collected.add(correlation, isAnswer: isAnswer, error)
        return collected.items.count == 1
    }

    /// Passes the collected results to the pipeline's handler.
    func flush() {
        guard !collected.items.isEmpty else { return }
        var batch = RawNotifications()
        swap(&batch, &collected)
        openCount -= batch.items.count
        deliver(batch)
        // Reuse the batch's memory, because the next batch usually has a similar size.
        batch.removeAll()
        if collected.items.isEmpty { swap(&batch, &collected) }
    }
}
