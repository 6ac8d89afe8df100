import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Keys and values. All of these throw `FlotillaError`, whose `fate` says what became of a change, and take a `timeout` that
/// bounds the whole call; `nil` stands for the client's own.
extension ClusterClient where Machine == KeyValue {
    /// Stores a value under a key.
    ///
    /// - Returns: the index of the log at which it was stored.
    /// - Throws: `FlotillaError` with `invalidArgument` when the key is empty or too long; otherwise as `process(_:timeout:)`.
    @discardableResult
    public func put(
        _ key: some ByteConvertible, _ value: some ByteConvertible, timeout: Duration? = nil
    ) async throws -> LogIndex {
        try await put(key, value.byteBuffer, ifIndex: nil, timeout).index
    }

    /// Stores a value as JSON under a key.
    ///
    /// - Throws: as `put(_:_:timeout:)`; `EncodingError` when the value can't be JSON.
    @discardableResult
    public func put(
        _ key: some ByteConvertible, json value: some Encodable, timeout: Duration? = nil
    ) async throws -> LogIndex {
        try await put(key, ByteBuffer(json: value), timeout: timeout)
    }

    /// Stores a value under a key if nobody has changed it since it was read.
    ///
    /// - Parameters:
    ///   - key: the key.
    ///   - value: the new value.
    ///   - seen: what `get` gave; `nil` if the key was not there, and must still not be.
    ///   - timeout: bounds the whole call.
    /// - Returns: whether it was stored.
    /// - Throws: as `put(_:_:timeout:)`.
    public func put(
        _ key: some ByteConvertible, _ value: some ByteConvertible, ifUnchanged seen: KeyValue.Item?,
        timeout: Duration? = nil
    ) async throws -> Bool {
        if let seen, seen.key != KeyValue.Key(of: key) {
            throw FlotillaError(.invalidArgument, "the ifUnchanged item belongs to another key")
        }
        return try await put(key, value.byteBuffer, ifIndex: seen?.index ?? .zero, timeout).reply == .stored
    }

    /// Stores a value as JSON under a key if nobody has changed it since it was read.
    public func put(
        _ key: some ByteConvertible, json value: some Encodable, ifUnchanged seen: KeyValue.Item?,
        timeout: Duration? = nil
    ) async throws -> Bool {
        try await put(key, ByteBuffer(json: value), ifUnchanged: seen, timeout: timeout)
    }

    /// The value of a key with the index at which it was stored; `nil` when there is none.
    ///
    /// - Parameters:
    ///   - key: the key.
    ///   - consistency: how fresh the answer must be.
    ///   - timeout: bounds the whole call.
    public func get(
        _ key: some ByteConvertible, consistency: QueryConsistency = .consistent, timeout: Duration? = nil
    ) async throws -> KeyValue.Item? {
        let answer = try await observed(as: "get")
            .query(.get(KeyValue.Key(of: key)), consistency: consistency, timeout: timeout)
        guard case .item(let item) = answer else { return nil }
        return item
    }

    /// Removes a key.
    ///
    /// - Returns: whether it was there.
    /// - Throws: as `put(_:_:timeout:)`.
    @discardableResult
    public func delete(_ key: some ByteConvertible, timeout: Duration? = nil) async throws -> Bool {
        let result = try await observed(as: "delete").process(.delete(KeyValue.Key(of: key)), timeout: timeout)
        try result.reply.check()
        return result.reply == .deleted
    }

    /// The keys that begin with a prefix, with their values, in the order of the keys' bytes.
    ///
    /// They are read a page at a time. Each page is consistent in itself; what is changed meanwhile shows in the later ones.
    ///
    /// - Parameters:
    ///   - prefix: none gives all keys.
    ///   - limit: how many at most.
    ///   - consistency: how fresh each page must be.
    ///   - timeout: bounds the reading of each page.
    public func list(
        prefix: some ByteConvertible = "", limit: Int? = nil, consistency: QueryConsistency = .consistent,
        timeout: Duration? = nil
    ) -> KeyValueListing {
        KeyValueListing(
            keys: observed(as: "list"), prefix: KeyValue.Key(of: prefix).bytes, limit: limit, consistency: consistency,
            timeout: timeout)
    }

    /// Reads a value, and stores what a closure makes of it. When somebody else has changed it in between, it is read again.
    ///
    /// ```swift
    /// let left = try await kv.update("stock") { item in String((Int(item?.string ?? "") ?? 10) - 1) }
    /// ```
    ///
    /// - Parameters:
    ///   - key: the key.
    ///   - timeout: bounds the whole call.
    ///   - change: gets what is there, `nil` for nothing, and gives what is to be stored. It may be called several times.
    /// - Returns: what was stored.
    /// - Throws: what the closure throws; `FlotillaError` with `timeout` when others were always faster, and nothing was stored;
    ///   otherwise as `put(_:_:timeout:)`.
    @discardableResult
    nonisolated(nonsending) public func update<Value: ByteConvertible>(
        _ key: some ByteConvertible, timeout: Duration? = nil, _ change: (KeyValue.Item?) throws -> Value
    ) async throws -> Value {
        let deadline = deadline(after: timeout)
        return try await inTurn(at: key.byteBuffer, until: deadline) {
            try await retryingConflicts(until: deadline) { () -> Value? in
                let seen = try await get(key, timeout: deadline.timeLeft)
                let value = try change(seen)
                // A put without time would have an unknown outcome.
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
    /// What an application gives as a key.
    init(of key: some ByteConvertible) { self.init(Array(key.byteBuffer.readableBytesView)) }
}

extension KeyValue.Reply {
    /// Throws what the machine refuses, so that nobody overlooks it.
    fileprivate func check() throws(FlotillaError) {
        if case .refused(let reason) = self { throw FlotillaError(.invalidArgument, reason) }
    }
}
