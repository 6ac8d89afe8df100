import Flotilla
import NIOCore
import Synchronization

/// A single command or query from the gateway to a store. The request can run without a Swift task, and can be
/// cancelled from any thread.
final class StoreRequest: WaitingCommand {
    typealias Complete = @Sendable (Result<RawResult, any Error>) -> Void

    private static let cancelled = UInt64.max

    private let item: ByteBuffer
    /// The consistency of a query, or `nil` for a command.
    private let consistency: QueryConsistency?
    private let timeout: TimeAmount
    private let link: StoreLink
    /// Whether the request is a command that must pass through the store's `CommandWindow`.
    private let needsPlace: Bool
    /// The ticket with which the Flotilla client can cancel the request. The value is 0 until the request is sent, and
    /// `cancelled` after a cancellation.
    private let ticket = Atomic<UInt64>(0)

    init(_ command: Tree.Command, to link: StoreLink) {
        item = link.tree.item { command.encode(into: &$0) }
        (consistency, timeout, self.link) = (nil, RequestLimits.time, link)
        needsPlace = if case .keepAlive = command { false } else { !command.mayScan }
    }

    init(
        _ query: Tree.Query, to link: StoreLink, _ consistency: QueryConsistency = .consistent,
        after entry: AppliedEntry? = nil,
        timeout: TimeAmount = RequestLimits.time
    ) {
        item = link.tree.item(after: entry) { query.encode(into: &$0) }
        (self.consistency, self.timeout, self.link, needsPlace) = (consistency, timeout, link, false)
    }

    var byteCount: Int { item.readableBytes }
    var isCancelled: Bool { ticket.load(ordering: .relaxed) == Self.cancelled }

    /// Sends the request, or queues it if the store's `CommandWindow` is full.
    ///
    /// - Parameter complete: Called exactly once, on any thread.
    func start(_ complete: @escaping Complete) {
        if needsPlace { link.commands.add(self, complete) } else { send(complete) }
    }

    func outcome() async -> Result<RawResult, any Error> {
        guard !Task.isCancelled else { return .failure(CancellationError()) }
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in start { continuation.resume(returning: $0) } }
        } onCancel: {
            cancel()
        }
    }

    func send(_ complete: @escaping Complete) {
        let number = link.tree.send(item, consistency: consistency, deadline: .now() + timeout, complete)
        if ticket.exchange(number, ordering: .relaxed) == Self.cancelled { cancel() }
    }

    func cancel() {
        let number = ticket.exchange(Self.cancelled, ordering: .relaxed)
        if number != 0, number != Self.cancelled { link.tree.client.cancel(number) }
    }
}
