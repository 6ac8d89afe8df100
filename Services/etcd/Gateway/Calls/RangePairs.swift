import EtcdMessages
import Flotilla
import NIOCore

/// Collects the key-value pairs of a Range response from the tree's pages. Each page is encoded immediately, unless the
/// pairs must be sorted.
struct RangePairs {
    private let read: Tree.Read
    private var writer = AnswerWriter()
    private var encodedCount = 0
    private var toSort: [Tree.Item] = []
    private var bytesToSort = 0
    /// Whether the request's limit has excluded at least one pair, which etcd reports as `more`.
    private var isCut = false

    init(for read: Tree.Read) { self.read = read }

    /// The read for the first page. The sort order and limit are removed from a sorted read, because the tree can sort
    /// only within one page, so the gateway reads in key order and sorts the pairs itself.
    var firstRead: Tree.Read {
        guard let order = read.order else { return read }
        var plain = read
        (plain.order, plain.limit, plain.content) = (nil, 0, order.field == .value ? .values : read.content)
        return plain
    }

    var byteCount: Int { writer.bytes.readableBytes + bytesToSort }
    /// Whether the limit has been reached in key order, so that later pages cannot add pairs to the result.
    var isComplete: Bool { isCut && read.order == nil }

    mutating func add(_ reply: Tree.LazyReply) throws {
        let page = try reply.withoutItems.outcome.asPage()
        if page.isCut { isCut = true }
        if page.next != nil, encodedCount == 0, reply.itemCount > 0, !read.hasFilters, read.order == nil {
            writer.expectSeveralPages()
        }
        guard let order = read.order else { return try writer.write(pairs: admit(reply.itemCount), of: reply) }
        for var item in try reply.whole().outcome.asPage().items {
            // Copy the value, because a slice would keep its whole page in memory.
            item.value = item.value.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }
            toSort.append(item)
            bytesToSort += item.byteCount
        }
        guard read.limit > 0, toSort.count > read.limit else { return }
        isCut = true
        guard toSort.count > 2 * read.limit else { return }
        toSort = Array(toSort.sorted(by: order.areInOrder).prefix(read.limit))
        bytesToSort = toSort.reduce(0) { $0 + $1.byteCount }
    }

    /// Counts `count` more pairs against the request's limit.
    ///
    /// - Returns: How many of these pairs fit within the limit.
    private mutating func admit(_ count: Int) -> Int {
        let kept = read.limit > 0 ? min(count, read.limit - encodedCount) : count
        if kept < count { isCut = true }
        encodedCount += kept
        return kept
    }

    /// Sorts the pairs if necessary, and returns the complete encoded response.
    ///
    /// - Parameter count: The total number of keys in the range, regardless of the limit and the filters.
    mutating func finish(header: ResponseHeader, count: Int) -> ByteBuffer {
        if let order = read.order {
            toSort.sort(by: order.areInOrder)
            for position in toSort.indices where read.content == .keys { toSort[position].value.clear() }
            let kept = admit(toSort.count)
            writer.write(pairs: toSort.prefix(kept))
        }
        writer.write(header)
        writer.writeRangeEnd(hasMore: isCut, count: count)
        return writer.bytes
    }
}
