import EtcdMessages
import Flotilla
import SwiftProtobuf

/// Converts the pages of changes for one watch into etcd `WatchResponse` messages. Events are held back until their
/// revision is complete.
struct WatchMessageBuilder {
    private static let fragmentBytes = 2 << 20

    private let id: Int64
    private let wantsPuts: Bool
    private let wantsDeletes: Bool
    private let wantsFragments: Bool
    /// Only events with a revision above this value include `prev_kv`.
    private let previousAfter: Int64
    private var waiting: [(revision: Int64, event: Encoded)] = []
    /// The size of the events that wait for the rest of their revision.
    private(set) var waitingBytes = 0

    init(id: Int64, _ request: WatchCreateRequest, compactedRevision: Int64) {
        self.id = id
        (wantsPuts, wantsDeletes) = (!request.filters.contains(.noput), !request.filters.contains(.nodelete))
        wantsFragments = request.fragment
        previousAfter = request.prevKv ? compactedRevision : .max
    }

    /// Adds the changes of a page.
    ///
    /// - Returns: The messages for all revisions that are now complete.
    mutating func add(_ page: Tree.ChangePage, cache: EventCache, header: (Int64) -> ResponseHeader) throws -> [Encoded]
    {
        for change in page.changes where change.cause == .put ? wantsPuts : wantsDeletes {
            let event = cache.encode(change, withPrevious: change.revision > previousAfter)
            waiting.append((change.revision, event))
            waitingBytes += event.count
        }
        let whole = waiting.prefix { $0.revision <= page.wholeRevision }
        guard let last = whole.last else { return [] }
        let head = try WatchResponse.with { ($0.header, $0.watchID) = (header(last.revision), id) }.encoded()
        var (fragments, message) = ([Encoded](), head)
        message.reserveCapacity(head.count + min(waitingBytes, Self.fragmentBytes))
        for (_, event) in whole {
            // Add two bytes to the size, for the encoded `fragment` flag.
            if wantsFragments, message.count > head.count, message.count + event.count + 2 >= Self.fragmentBytes {
                fragments.append(message + (try WatchResponse.with { $0.fragment = true }.encoded()))
                message = head
            }
            message += event
            waitingBytes -= event.count
        }
        waiting = Array(waiting[whole.endIndex...])
        return fragments + [message]
    }
}
