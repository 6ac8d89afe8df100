import Flotilla
import Synchronization

/// Counts the keys of a range concurrently with the read of the first page. etcd reports the total count, so this saves
/// a round trip if a limit or a filter hides some keys.
///
/// The call does not wait for this count. If the count fails, arrives late or is for another revision, the keys are
/// counted after the last page.
final class EarlyCount: Sendable {
    private let read: Tree.Read
    private let pending = Mutex<StoreRequest?>(nil)
    private let counted = Mutex<(keys: Int, revision: Int64)?>(nil)

    /// Prepares the count for a range read.
    ///
    /// - Returns: `nil` if the read returns every key of the range, so that no separate count is needed.
    init?(for read: Tree.Read) {
        guard read.content != .count, read.hasFilters || read.limit > 0 && read.order == nil else { return nil }
        self.read = Tree.Read(read.range, .count, at: read.revision)
    }

    func send(to link: StoreLink) {
        let request = StoreRequest(.page(read), to: link)
        pending.withLock { $0 = request }
        request.start { [self] outcome in
            pending.withLock { $0 = nil }
            // Ignore a failure. The Range call then counts the keys itself, and reports the error if it persists.
            if let reply = try? link.accept(outcome) { note(reply) }
        }
    }

    func cancel() { pending.withLock { $0.take() }?.cancel() }

    func note(_ reply: Tree.Reply) {
        guard case .page(let page) = reply.outcome, page.next == nil else { return }
        counted.withLock { $0 = (page.count, read.revision > 0 ? read.revision : reply.revision) }
    }

    func keys(at revision: Int64) -> Int? { counted.withLock { $0?.revision == revision ? $0?.keys : nil } }
}
