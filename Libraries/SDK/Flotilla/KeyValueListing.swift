import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The items of a key-value store, fetched one page at a time.
public struct KeyValueListing: AsyncSequence, Sendable {
    let keys: ClusterClient<KeyValue>
    let prefix: [UInt8]
    let limit: Int?
    let consistency: QueryConsistency
    let timeout: Duration?

    /// An iterator over the items of a listing.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate let listing: KeyValueListing
        fileprivate var left: Int
        private var page: ArraySlice<KeyValue.Item> = []
        private var last: KeyValue.Key?
        private var hasMore = true

        fileprivate init(_ listing: KeyValueListing) {
            self.listing = listing
            left = listing.limit ?? .max
        }

        /// Returns the next item, or `nil` after the last item.
        ///
        /// - Throws: `FlotillaError` if a page cannot be read.
        public mutating func next() async throws -> KeyValue.Item? {
            guard left > 0 else { return nil }
            if page.isEmpty, hasMore { try await readPage() }
            guard let item = page.popFirst() else { return nil }
            left -= 1
            return item
        }

        private mutating func readPage() async throws {
            let query = KeyValue.Query.list(
                prefix: listing.prefix, after: last, limit: Swift.min(left, Limits.listKeys))
            let answer = try await listing.keys.query(
                query, consistency: listing.consistency, timeout: listing.timeout)
            guard case .page(let items, let more) = answer else {
                throw FlotillaError(.internalError, "unexpected result of a listing from the state machine")
            }
            page = items[...]
            last = items.last?.key
            hasMore = more && !items.isEmpty
        }
    }

    /// Creates an iterator that starts at the first key.
    public func makeAsyncIterator() -> Iterator { Iterator(self) }
}
