import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Adds a message.
    ///
    /// - Parameters:
    ///   - message: text, which is stored as UTF-8, or bytes.
    ///   - key: has the queue take the message once, however often it is added: one whose key is among the latest 16,384 is there
    ///     already. Up to 255 bytes.
    ///   - timeout: bounds the whole call.
    /// - Returns: whether it was added; `false` where one with the same key was before.
    /// - Throws: `FlotillaError` with `busy` when the queue is full; otherwise as `process(_:timeout:)`.
    @discardableResult
    public func enqueue(
        _ message: some ByteConvertible, key: (any ByteConvertible)? = nil, timeout: Duration? = nil
    ) async throws -> Bool {
        let command = Queue.Command.enqueue(message.byteBuffer, key: key?.byteBuffer)
        return try isNew(try await observed(as: "enqueue").process(command, timeout: timeout).reply)
    }

    /// Adds a message that nobody gets before `delay` is over. It counts for the queue's limits from the beginning.
    ///
    /// - Parameters:
    ///   - message: text, which is stored as UTF-8, or bytes.
    ///   - delay: measured by the cluster's own clock, in whole milliseconds.
    ///   - key: as in `enqueue(_:key:timeout:)`.
    ///   - timeout: bounds the whole call.
    /// - Returns: whether it was added, as `enqueue(_:key:timeout:)`.
    /// - Throws: `FlotillaError` with `unsupported` while not all nodes with a member have this release; otherwise as
    ///   `enqueue(_:key:timeout:)`.
    @discardableResult
    public func enqueue(
        _ message: some ByteConvertible, key: (any ByteConvertible)? = nil, delay: Duration, timeout: Duration? = nil
    ) async throws -> Bool {
        // Ten thousand years are as good as more.
        let (seconds, attoseconds) = min(max(delay, .zero), .seconds(315_360_000_000)).components
        let milliseconds = UInt64(seconds * 1_000 + attoseconds / 1_000_000_000_000_000)
        let command = Queue.Command.enqueueLater(
            message.byteBuffer, key: key?.byteBuffer, milliseconds: milliseconds)
        return try isNew(try await observed(as: "enqueue").processNew(command, timeout: timeout))
    }

    private func isNew(_ reply: Queue.Reply) throws(FlotillaError) -> Bool {
        switch reply {
        case .enqueued(_, let isNew): return isNew
        case .full: throw FlotillaError(.busy, "the queue \(name) is full")
        case .done, .noSession: throw FlotillaError(.internalError, "unexpected reply from the state machine")
        }
    }

    /// Adds a message as JSON.
    ///
    /// - Throws: as `enqueue(_:key:timeout:)`; `EncodingError` when the message can't be JSON.
    @discardableResult
    public func enqueue(
        json message: some Encodable, key: (any ByteConvertible)? = nil, timeout: Duration? = nil
    ) async throws -> Bool {
        try await enqueue(ByteBuffer(json: message), key: key, timeout: timeout)
    }

    /// Adds a message as JSON that nobody gets before `delay` is over.
    ///
    /// - Throws: as `enqueue(_:key:delay:timeout:)`; `EncodingError` when the message can't be JSON.
    @discardableResult
    public func enqueue(
        json message: some Encodable, key: (any ByteConvertible)? = nil, delay: Duration, timeout: Duration? = nil
    ) async throws -> Bool {
        try await enqueue(ByteBuffer(json: message), key: key, delay: delay, timeout: timeout)
    }

    /// Takes messages, one after the other, for as long as the loop over them goes on.
    ///
    /// ```swift
    /// for try await mail in mails.jobs(prefetch: 4) {
    ///     try await send(mail.string)
    ///     try await mail.settle()
    /// }
    /// ```
    ///
    /// What was not settled when the loop is left goes to others. So does what a process had that has died, once its session has
    /// ended; a message may therefore come to somebody who did not see the end of what another did with it.
    ///
    /// - Parameter prefetch: how many messages the client may have that are not settled, 1 to 4,096. All loops of one client over
    ///   the same queue share them; what the last of them says counts.
    public func jobs(prefetch: Int = 4) -> QueueJobs { QueueJobs(queue: self, prefetch: prefetch) }
}
