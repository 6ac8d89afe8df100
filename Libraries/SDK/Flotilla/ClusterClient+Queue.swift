import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Adds a message to the queue.
    ///
    /// - Parameters:
    ///   - message: Bytes, or text that is stored as UTF-8.
    ///   - key: A deduplication key of up to 255 bytes. The queue remembers the last 16,384 keys.
    ///   - timeout: The time limit for the call, or `nil` for the client's default.
    /// - Returns: `false` if the message was not added because its key is a duplicate.
    /// - Throws: `FlotillaError` with `busy` if the queue is full. Otherwise, the errors of `process(_:timeout:)`.
    @discardableResult
    public func enqueue(
        _ message: some ByteConvertible, key: (any ByteConvertible)? = nil, timeout: Duration? = nil
    ) async throws -> Bool {
        let command = Queue.Command.enqueue(message.byteBuffer, key: key?.byteBuffer)
        return try isNew(try await observed(as: "enqueue").process(command, timeout: timeout).reply)
    }

    /// Adds a message that the queue delivers after a delay.
    ///
    /// The message counts towards the queue's limits during the delay.
    ///
    /// - Parameters:
    ///   - message: Bytes, or text that is stored as UTF-8.
    ///   - key: A deduplication key of up to 255 bytes. The queue remembers the last 16,384 keys.
    ///   - delay: The minimum time until the delivery, measured by the cluster's clock.
    ///   - timeout: The time limit for the call, or `nil` for the client's default.
    /// - Returns: `false` if the message was not added because its key is a duplicate.
    /// - Throws: `FlotillaError` with `unsupported` if the queue runs state machine version 0. Otherwise, the errors of
    ///   `enqueue(_:key:timeout:)`.
    @discardableResult
    public func enqueue(
        _ message: some ByteConvertible, key: (any ByteConvertible)? = nil, delay: Duration, timeout: Duration? = nil
    ) async throws -> Bool {
        let command = Queue.Command.enqueueLater(
            message.byteBuffer, key: key?.byteBuffer, milliseconds: Queue.milliseconds(of: delay))
        return try isNew(try await observed(as: "enqueue").process(command, timeout: timeout).reply)
    }

    private func isNew(_ reply: Queue.Reply) throws(FlotillaError) -> Bool {
        switch reply {
        case .enqueued(_, let isNew): return isNew
        case .full: throw FlotillaError(.busy, "the queue \(name) is full")
        case .done, .noSession: throw FlotillaError(.internalError, "unexpected reply from the state machine")
        }
    }

    /// Encodes a value as JSON and adds it to the queue.
    ///
    /// - Returns: `false` if the message was not added because its key is a duplicate.
    /// - Throws: `EncodingError`, or the errors of `enqueue(_:key:timeout:)`.
    @discardableResult
    public func enqueue(
        json message: some Encodable, key: (any ByteConvertible)? = nil, timeout: Duration? = nil
    ) async throws -> Bool {
        try await enqueue(ByteBuffer(json: message), key: key, timeout: timeout)
    }

    /// Encodes a value as JSON and adds it to the queue, which delivers it after a delay.
    ///
    /// - Returns: `false` if the message was not added because its key is a duplicate.
    /// - Throws: `EncodingError`, or the errors of `enqueue(_:key:delay:timeout:)`.
    @discardableResult
    public func enqueue(
        json message: some Encodable, key: (any ByteConvertible)? = nil, delay: Duration, timeout: Duration? = nil
    ) async throws -> Bool {
        try await enqueue(ByteBuffer(json: message), key: key, delay: delay, timeout: timeout)
    }

    /// Returns the sequence of jobs for a worker.
    ///
    /// ```swift
    /// for try await mail in mails.jobs(prefetch: 4) {
    ///     try await send(mail.string)
    ///     try await mail.settle()
    /// }
    /// ```
    ///
    /// The queue redelivers unsettled jobs when the loop exits or the client's session expires, so make jobs
    /// idempotent.
    ///
    /// - Parameter prefetch: The maximum number of unsettled messages that the client holds, from 1 to 4,096. All loops
    ///   of one client over the same queue share the most recent value.
    public func jobs(prefetch: Int = 4) -> QueueJobs { QueueJobs(queue: self, prefetch: prefetch) }
}
