import CFlotilla
import FlotillaMemory
import NIOCore
import NIOPosix
import Synchronization

/// Makes a busy store yield the processor between batches of requests while another store of the gateway is in use.
///
/// A busy store keeps its thread running for milliseconds. If the host has no idle core, the operating system lets the
/// other stores' threads and a node on the same host wait until its next timer tick. A request passes through several of
/// these threads, and would wait each time.
final class ProcessorSharing: Sendable {
    /// The number of received HTTP/2 frames that make a batch. A unary call has two frames.
    static let batchFrames = 64
    /// The number of bytes of responses that make a batch.
    static let batchBytes = 2_000

    /// How long a thread runs between two yields. Each yield can give another process a whole time slice.
    private static let runningTime = TimeAmount.milliseconds(1)

    private final class Pace { var nextYield = NIODeadline.distantPast }

    /// `nonisolated(unsafe)` is safe because each thread has its own value.
    private nonisolated(unsafe) let pace = ThreadSpecificVariable<Pace>()
    private let activity = Mutex(RecentActivity())
    private let yield: @Sendable () -> Void

    init(yield: @escaping @Sendable () -> Void = { flotilla_yield() }) { self.yield = yield }

    /// Records that a client of `store` has sent a request.
    func recordRequest(to store: AnyObject, at now: NIODeadline = .now()) {
        activity.withLock { $0.record(Int(bitPattern: ObjectIdentifier(store)), at: now.uptimeNanoseconds) }
    }

    /// Returns whether a store other than `store` has received a request recently.
    func isUsed(besides store: ObjectIdentifier, at now: NIODeadline = .now()) -> Bool {
        activity.withLock { $0.hasUser(otherThan: Int(bitPattern: store), at: now.uptimeNanoseconds) }
    }

    /// Called after `store` has processed a batch of requests or responses.
    func endBatch(of store: AnyObject, at now: @autoclosure () -> NIODeadline = .now()) {
        let start = now()
        guard isUsed(besides: ObjectIdentifier(store), at: start) else { return }
        let own = pace.currentValue ?? Pace()
        guard own.nextYield <= start else { return }
        yield()
        own.nextYield = now() + Self.runningTime
        pace.currentValue = own
    }
}
