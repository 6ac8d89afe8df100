import FlotillaWire
import NIOCore

extension Tree {
    /// A reply that leaves the items of its page encoded, so that they can be forwarded without an allocation per item.
    package struct LazyReply: Sendable {
        package private(set) var withoutItems: Reply
        package private(set) var itemCount = 0
        private var items: ByteBuffer?

        package init(_ bytes: ByteBuffer) throws {
            var reader = WireReader(bytes)
            withoutItems = Reply(
                revision: try reader.counter(), compactedRevision: try reader.counter(), outcome: .done)
            var page = reader
            guard try page.tag() == Outcome.pageTag else {
                withoutItems.outcome = try Outcome(from: &reader)
                return
            }
            itemCount = Int(try page.integer(as: UInt32.self))
            items = try page.slice(Self.visit(itemCount, in: page.rest) { _ in })
            withoutItems.outcome = .page(try Page(items: [], restFrom: &page))
        }

        package var itemByteCount: Int { items?.readableBytes ?? 0 }

        /// Returns the reply with its items decoded. Each value retains the buffer of the entire reply.
        package func whole() throws(WireError) -> Reply {
            guard let items, case .page(var page) = withoutItems.outcome else { return withoutItems }
            var (reply, reader) = (withoutItems, WireReader(items))
            for _ in 0..<itemCount { page.items.append(try Item(sharing: &reader)) }
            reply.outcome = .page(page)
            return reply
        }

        package func visitItems(first count: Int, _ body: (BorrowedItem) -> Void) throws {
            if let items { _ = try Self.visit(count, in: items, body) }
        }

        /// Calls `body` for the first `count` items in `bytes`, and returns their total encoded length.
        private static func visit(_ count: Int, in bytes: ByteBuffer, _ body: (BorrowedItem) -> Void) throws -> Int {
            try bytes.withUnsafeReadableBytes { all in
                var rest = all
                for _ in 0..<count { body(try BorrowedItem(from: &rest)) }
                return all.count - rest.count
            }
        }
    }
}
