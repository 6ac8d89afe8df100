import EtcdMessages
import Flotilla
import Foundation
import SwiftProtobuf

/// Ranges of any length. The first page fixes the revision, and the others read at it.
extension Call {
    func range(_ request: RangeRequest) async throws -> Encoded {
        var read = try Tree.Read(request)
        read.revision = max(0, read.revision)
        guard read.revision == 0 else { return try await answer(read, mayBeStale: request.serializable) }
        return try await restartingAfterCompaction { try await answer(read, mayBeStale: request.serializable) }
    }

    /// A client that reads the present does not expect to hear of a compaction.
    func restartingAfterCompaction<Value>(_ read: () async throws -> Value) async throws -> Value {
        let deadline = ContinuousClock.now + RequestLimits.time
        repeat {
            do { return try await read() } catch let refusal as Tree.Refusal where refusal.reason == .compacted {}
        } while .now < deadline
        throw EtcdError.timedOut
    }

    private func answer(_ read: Tree.Read, mayBeStale: Bool) async throws -> Encoded {
        do { return try await collect(read, mayBeStale: mayBeStale, hasTurn: false) } catch is NeedsTurn {
            // It starts again, so that it holds no page while it waits.
            return try await link.longRanges.take { try await collect(read, mayBeStale: mayBeStale, hasTurn: true) }
        }
    }

    private struct NeedsTurn: Error {}

    private func collect(_ read: Tree.Read, mayBeStale: Bool, hasTurn: Bool) async throws -> Encoded {
        var pairs = RangePairs(for: read)
        var response = RangeResponse()
        var (next, reserved) = (pairs.firstRead, 0)
        defer { memory.remove(reserved) }
        while true {
            let reply = try await link.ask(.page(next), mayBeStale: mayBeStale).answer
            let page = try reply.outcome.asPage()
            if page.next != nil, !hasTurn { throw NeedsTurn() }
            if !response.hasHeader { response.header = link.header(at: reply.revision) }
            if next.revision == 0 { next.revision = reply.revision }
            response.count += Int64(page.count)
            try pairs.add(page)
            try memory.add(pairs.byteCount - reserved)
            reserved = pairs.byteCount
            if let start = page.next, next.content == .count || !pairs.isComplete {
                next.range.start = start
            } else if next.content != .count, pairs.isComplete || read.hasFilters {
                // The pages have not shown every key.
                (next, response.count) = (Tree.Read(read.range, .count, at: next.revision), 0)
            } else {
                response.more = pairs.isCut
                return try pairs.finish(with: response)
            }
        }
    }
}

/// Collects the pairs of a range from its pages. Unless they must be sorted, each page is encoded at once.
struct RangePairs {
    private let read: Tree.Read
    private var encoded: Encoded = []
    private var encodedCount = 0
    private var toSort: [Tree.Item] = []
    private var bytesToSort = 0
    /// Whether the limit has cut something off.
    private(set) var isCut = false

    init(for read: Tree.Read) { self.read = read }

    /// The tree sorts only what fits one page, so the pages come by keys.
    var firstRead: Tree.Read {
        guard let order = read.order else { return read }
        var plain = read
        (plain.order, plain.limit, plain.content) = (nil, 0, order.field == .value ? .values : read.content)
        return plain
    }

    var byteCount: Int { encoded.count + bytesToSort }
    /// Whether later pages can add nothing.
    var isComplete: Bool { isCut && read.order == nil }

    mutating func add(_ page: Tree.Page) throws {
        if page.isCut { isCut = true }
        guard let order = read.order else { return try encode(page.items) }
        toSort += page.items
        bytesToSort += page.items.reduce(0) { $0 + $1.byteCount }
        guard read.limit > 0, toSort.count > read.limit else { return }
        isCut = true
        guard toSort.count > 2 * read.limit else { return }
        toSort = Array(toSort.sorted(by: order.areInOrder).prefix(read.limit))
        bytesToSort = toSort.reduce(0) { $0 + $1.byteCount }
    }

    private mutating func encode(_ items: [Tree.Item]) throws {
        let kept = items.prefix(read.limit > 0 ? read.limit - encodedCount : .max)
        if kept.count < items.count { isCut = true }
        encodedCount += kept.count
        var part = RangeResponse()
        part.kvs = kept.map { item in
            var pair = Pair(item)
            if read.content == .keys { pair.value.removeAll() }
            return pair
        }
        encoded += try part.encoded()
    }

    /// - Parameter rest: the other fields of the response.
    mutating func finish(with rest: RangeResponse) throws -> Encoded {
        if let order = read.order { try encode(toSort.sorted(by: order.areInOrder)) }
        encoded += try rest.encoded()
        return encoded
    }
}
