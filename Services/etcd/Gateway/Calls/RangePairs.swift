import EtcdMessages
import Flotilla
import NIOCore

/// Collects the pairs of a range from its pages. Unless they must be sorted, each page is encoded at once.
struct RangePairs {
    private let read: Tree.Read
    private var writer = AnswerWriter()
    private var encodedCount = 0
    private var toSort: [Tree.Item] = []
    private var bytesToSort = 0
    /// Whether the limit has cut something off.
    private var isCut = false

    init(for read: Tree.Read) { self.read = read }

    /// The tree sorts only what fits one page, so the pages come by keys.
    var firstRead: Tree.Read {
        guard let order = read.order else { return read }
        var plain = read
        (plain.order, plain.limit, plain.content) = (nil, 0, order.field == .value ? .values : read.content)
        return plain
    }

    var byteCount: Int { writer.bytes.readableBytes + bytesToSort }
    /// Whether later pages can add nothing.
    var isComplete: Bool { isCut && read.order == nil }

    mutating func add(_ reply: Tree.LazyReply) throws {
        let page = try reply.withoutItems.outcome.asPage()
        if page.isCut { isCut = true }
        if page.next != nil, encodedCount == 0, reply.itemCount > 0, !read.hasFilters, read.order == nil {
            writer.expectSeveralPages()
        }
        guard let order = read.order else { return try writer.write(pairs: admit(reply.itemCount), of: reply) }
        for var item in try reply.whole().outcome.asPage().items {
            // Otherwise the value would keep its whole page in memory.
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

    /// - Returns: how many of these pairs the limit allows.
    private mutating func admit(_ count: Int) -> Int {
        let kept = read.limit > 0 ? min(count, read.limit - encodedCount) : count
        if kept < count { isCut = true }
        encodedCount += kept
        return kept
    }

    /// - Parameter count: all keys of the range.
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
