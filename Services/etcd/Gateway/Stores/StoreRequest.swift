import Flotilla
import NIOCore
import Synchronization

/// A single command or query from the gateway to a store. The request can run without a Swift task, and can be
/// cancelled from any thread.
final class StoreRequest: WaitingCommand {
    typealias Complete = @Sendable (Result<RawResult, any Error>) -> Void

    private let item: ByteBuffer
    /// The consistency of a query, or `nil` for a command.
    private let consistency: QueryConsistency?
    private let timeout: TimeAmount
    private let link: StoreLink
    /// Whether the request concerns leases or the store's status, and must not wait behind keys and values.
    private let isControl: Bool
    /// Whether the request is a command that must pass through a `CommandWindow`.
    private let needsPlace: Bool
    let returnsValues: Bool
    /// The task that waits in `outcome`, and the permit that the request holds after that task has been cancelled.
    private let waiter = Mutex<(task: UnsafeContinuation<Result<RawResult, any Error>, Never>?, permit: Int?)>(
        (nil, nil))
    private let cancelled = Atomic(false)

    init(_ command: Tree.Command, to link: StoreLink) {
        item = link.tree.item { command.encode(into: &$0) }
        (consistency, timeout, self.link) = (nil, RequestLimits.time, link)
        returnsValues = command.returnsValues
        (isControl, needsPlace) =
            switch command {
            case .keepAlive: (true, false)
            case .grant, .revoke: (true, true)
            default: (false, true)
            }
    }

    init(
        _ query: Tree.Query, to link: StoreLink, _ consistency: QueryConsistency = .consistent,
        after entry: AppliedEntry? = nil,
        timeout: TimeAmount = RequestLimits.time
    ) {
        item = link.tree.item(after: entry) { query.encode(into: &$0) }
        (self.consistency, self.timeout, self.link, needsPlace) = (consistency, timeout, link, false)
        returnsValues = false
        isControl =
            switch query {
            case .revision, .status, .leases(_, limit: 1): true
            default: false
            }
    }

    var byteCount: Int { item.readableBytes }
    var isCancelled: Bool { cancelled.load(ordering: .relaxed) }

    /// Sends the request, or queues it if its `CommandWindow` is full.
    ///
    /// - Parameter complete: Called exactly once, on any thread. After a request has been sent, cancelling it does not
    ///   hasten this call, because the nodes still do the work.
    func start(_ complete: @escaping Complete) {
        if needsPlace { (isControl ? link.leaseCommands : link.commands).add(self, complete) } else { send(complete) }
    }

    /// Runs the request, and returns early if the task is cancelled.
    ///
    /// - Parameter semaphore: The semaphore of which the task holds a permit. After an early return, the request holds
    ///   a permit itself until it has ended.
    func outcome(under semaphore: AsyncSemaphore? = nil) async -> Result<RawResult, any Error> {
        guard !Task.isCancelled else { return .failure(CancellationError()) }
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                waiter.withLock { $0.task = continuation }
                start { [self] result in
                    let (task, permit) = waiter.withLock { exchange(&$0, with: (nil, nil)) }
                    task?.resume(returning: result)
                    if let permit { semaphore?.release(permit) }
                }
                if Task.isCancelled { abandon(semaphore) }
            }
        } onCancel: {
            abandon(semaphore)
        }
    }

    private func abandon(_ semaphore: AsyncSemaphore?) {
        cancel()
        let task = waiter.withLock { waiter in
            if waiter.task != nil { waiter.permit = semaphore?.seize() }
            return waiter.task.take()
        }
        let unknown = FlotillaError(.outcomeUnknown, "the command may or may not be applied: the call was cancelled")
        task?.resume(returning: .failure(consistency == nil ? unknown : CancellationError()))
    }

    func send(_ complete: @escaping Complete) {
        let tree = isControl ? link.control : link.tree
        tree.send(item, consistency: consistency, deadline: .now() + timeout, complete)
    }

    /// Drops the request if it is still waiting in a `CommandWindow`.
    func cancel() { cancelled.store(true, ordering: .relaxed) }
}
