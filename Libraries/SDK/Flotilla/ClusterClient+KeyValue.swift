import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The operations of a key-value store. A `timeout` of `nil` means the client's timeout.
extension ClusterClient where Machine == KeyValue {
    /// Stores a value under a key.
    ///
    /// - Returns: The Raft log index of the write.
    /// - Throws: `FlotillaError`, whose `fate` says whether the command was applied. The code is `invalidArgument` if
    ///   the key is empty or too long.
    @discardableResult
    public func put(
        _ key: some ByteConvertible, _ value: some ByteConvertible, timeout: Duration? = nil
    ) async throws -> LogIndex {
        try await put(key, value.byteBuffer, ifIndex: nil, timeout).index
    }

    /// Stores a value as JSON under a key.
    ///
    /// - Returns: The Raft log index of the write.
    /// - Throws: `EncodingError` if the value cannot be encoded, or `FlotillaError`, whose `fate` says whether the
    ///   command was applied.
    @discardableResult
    public func put(
        _ key: some ByteConvertible, json value: some Encodable, timeout: Duration? = nil
    ) async throws -> LogIndex {
        try await put(key, ByteBuffer(json: value), timeout: timeout)
    }

    /// Stores a value only if the key has not changed since you read it.
    ///
    /// - Parameters:
    ///   - key: The key to write.
    ///   - value: The new value.
    ///   - seen: The result of an earlier `get`, or `nil` to require that the key does not exist.
    ///   - timeout: The time limit for the whole call, or `nil` for the client's timeout.
    /// - Returns: Whether the value was stored.
    /// - Throws: `FlotillaError`, whose `fate` says whether the command was applied.
    public func put(
        _ key: some ByteConvertible, _ value: some ByteConvertible, ifUnchanged seen: KeyValue.Item?,
        timeout: Duration? = nil
    ) async throws -> Bool {
        if let seen, seen.key != KeyValue.Key(of: key) {
            throw FlotillaError(.invalidArgument, "the ifUnchanged item belongs to another key")
        }
        return try await put(key, value.byteBuffer, ifIndex: seen?.index ?? .zero, timeout).reply == .stored
    }

    /// Stores a value as JSON only if the key has not changed since you read it, and returns whether the value was
    /// stored.
    public func put(
        _ key: some ByteConvertible, json value: some Encodable, ifUnchanged seen: KeyValue.Item?,
        timeout: Duration? = nil
    ) async throws -> Bool {
        try await put(key, ByteBuffer(json: value), ifUnchanged: seen, timeout: timeout)
    }

    /// Returns the item of a key, or `nil` if the key does not exist. The read is linearizable by default.
    public func get(
        _ key: some ByteConvertible, consistency: QueryConsistency = .consistent, timeout: Duration? = nil
    ) async throws -> KeyValue.Item? {
        let answer = try await observed(as: "get")
            .query(.get(KeyValue.Key(of: key)), consistency: consistency, timeout: timeout)
        guard case .item(let item) = answer else { return nil }
        return item
    }

    /// Deletes a key, and returns whether the key existed.
    ///
    /// - Throws: `FlotillaError`, whose `fate` says whether the command was applied.
    @discardableResult
    public func delete(_ key: some ByteConvertible, timeout: Duration? = nil) async throws -> Bool {
        let result = try await observed(as: "delete").process(.delete(KeyValue.Key(of: key)), timeout: timeout)
        try result.reply.check()
        return result.reply == .deleted
    }

    /// Lists the items whose keys start with a prefix, in byte order.
    ///
    /// The sequence fetches one page at a time. Each page is consistent, but the data can change between pages.
    ///
    /// - Parameters:
    ///   - prefix: The prefix of the keys. An empty prefix matches all keys.
    ///   - limit: The maximum number of items.
    ///   - consistency: The consistency of each page.
    ///   - timeout: The time limit for each page.
    public func list(
        prefix: some ByteConvertible = "", limit: Int? = nil, consistency: QueryConsistency = .consistent,
        timeout: Duration? = nil
    ) -> KeyValueListing {
        KeyValueListing(
            keys: observed(as: "list"), prefix: KeyValue.Key(of: prefix).bytes, limit: limit, consistency: consistency,
            timeout: timeout)
    }

    /// Atomically replaces a value with the result of a closure.
    ///
    /// ```swift
    /// let left = try await kv.update("stock") { item in String((Int(item?.string ?? "") ?? 10) - 1) }
    /// ```
    ///
    /// - Parameters:
    ///   - key: The key to update.
    ///   - timeout: The time limit for the whole call, or `nil` for the client's timeout.
    ///   - change: Computes the new value from the current item, which is `nil` if the key does not exist. The closure
    ///     runs again if the key changes between the read and the write.
    /// - Returns: The stored value.
    /// - Throws: The closure's error, or `FlotillaError`. If conflicts continue until the timeout, the code is
    ///   `timeout` and nothing is stored.
    @discardableResult
    nonisolated(nonsending) public func update<Value: ByteConvertible>(
        _ key: some ByteConvertible, timeout: Duration? = nil, _ change: (KeyValue.Item?) throws -> Value
    ) async throws -> Value {
        let deadline = deadline(after: timeout)
        return try await inTurn(at: key.byteBuffer, until: deadline) {
            try await retryingConflicts(until: deadline) { () -> Value? in
                let seen = try await get(key, timeout: deadline.timeLeft)
                let value = try change(seen)
                // Do not send the put after the deadline, because it would time out immediately with an unknown
                // outcome.
                guard deadline > .now else { throw FlotillaError(.timeout, "the deadline has passed before the put") }
                return try await put(key, value, ifUnchanged: seen, timeout: deadline.timeLeft) ? value : nil
            }
        }
    }

    private func put(
        _ key: some ByteConvertible, _ value: ByteBuffer, ifIndex: LogIndex?, _ timeout: Duration?
    ) async throws -> CommandResult<KeyValue.Reply> {
        let result = try await observed(as: "put")
            .process(.put(KeyValue.Key(of: key), value, ifIndex: ifIndex), timeout: timeout)
        try result.reply.check()
        return result
    }
}

extension KeyValue.Key {
    /// Creates a key from the bytes of a value that the application supplied.
    init(of key: some ByteConvertible) { self.init(Array(key.byteBuffer.readableBytesView)) }
}

extension KeyValue.Reply {
    /// Throws `invalidArgument` if the state machine rejected the command, so that the caller cannot overlook the
    /// rejection.
    fileprivate func check() throws(FlotillaError) {
        if case .refused(let reason) = self { throw FlotillaError(.invalidArgument, reason) }
    }
}
