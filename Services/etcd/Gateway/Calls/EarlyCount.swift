import Flotilla
import Synchronization

/// Counts the keys of a range beside its first page, which saves a round trip if the limit cuts the range.
///
/// Nobody waits for it. If it fails, comes late or is of another revision, the keys are counted after the last page.
final class EarlyCount: Sendable {
    private let read: Tree.Read
    private let pending = Mutex<StoreRequest?>(nil)
    private let counted = Mutex<(keys: Int, revision: Int64)?>(nil)

    /// - Returns: `nil` if the pages of the read will show every key.
    init?(for read: Tree.Read) {
        guard read.content != .count, read.hasFilters || read.limit > 0 && read.order == nil else { return nil }
        self.read = Tree.Read(read.range, .count, at: read.revision)
    }

    func send(to link: StoreLink) {
        let request = StoreRequest(.page(read), to: link)
        pending.withLock { $0 = request }
        request.start { [self] outcome in
            pending.withLock { $0 = nil }
            // After a failure the range counts its keys itself, and reports an error that lasts.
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
