import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Adds a message to the queue.
    ///
    /// - Parameters:
    ///   - message: Bytes, or text that is stored as UTF-8.
    ///   - key: A deduplication key of up to 255 bytes. By default, the queue remembers the last 16,384 keys.
    ///   - delay: The minimum time until the delivery, measured by the cluster's clock. The message counts towards the
    ///     queue's limits during the delay.
    ///   - group: A name of up to 255 bytes. The messages of a group are delivered in order, to one worker at a time.
    ///   - attributes: Up to 64 named values that are delivered with the message.
    ///   - timeout: The time limit for the call, or `nil` for the client's default.
    /// - Returns: `false` if the message was not added because its key is a duplicate.
    /// - Throws: `FlotillaError` with `busy` if the queue is full, or with `unsupported` if the queue's state machine
    ///   version lacks a feature that the message uses. Otherwise, the errors of `process(_:timeout:)`.
    @discardableResult
    public func enqueue(
        _ message: some ByteConvertible, key: (any ByteConvertible)? = nil, delay: Duration = .zero,
        group: String? = nil, attributes: [String: String] = [:], timeout: Duration? = nil
    ) async throws -> Bool {
        let item = try item(adding: message.byteBuffer, key: key, delay: delay, group: group, attributes: attributes)
        return try isNew(try await observed(as: "enqueue").process(item: item, timeout: timeout).reply)
    }

    /// Encodes the command. It is not inlined, so that the frames of waiting tasks stay small.
    @inline(never)
    private func item(
        adding body: ByteBuffer, key: (any ByteConvertible)?, delay: Duration, group: String?,
        attributes: [String: String]
    ) throws -> ByteBuffer {
        let submission = Queue.Submission(
            body, key: key?.byteBuffer, group: group, attributes: attributes,
            delayMilliseconds: delay > .zero ? Queue.milliseconds(of: delay) : 0)
        let command = try Queue.Command(adding: submission)
        return item { command.encode(into: &$0) }
    }

    @inline(never)
    private func isNew(_ reply: Queue.Reply) throws(FlotillaError) -> Bool {
        if case .enqueued(_, let isNew) = reply { isNew } else { try results(of: reply, count: 1)[0].isNew }
    }

    /// Encodes a value as JSON and adds it to the queue.
    ///
    /// - Returns: `false` if the message was not added because its key is a duplicate.
    /// - Throws: `EncodingError`, or the errors of `enqueue(_:key:delay:group:attributes:timeout:)`.
    @discardableResult
    public func enqueue(
        json message: some Encodable, key: (any ByteConvertible)? = nil, delay: Duration = .zero, group: String? = nil,
        attributes: [String: String] = [:], timeout: Duration? = nil
    ) async throws -> Bool {
        try await enqueue(
            ByteBuffer(json: message), key: key, delay: delay, group: group, attributes: attributes, timeout: timeout)
    }

    /// Adds up to 256 messages in one command, or none if they do not all fit into the queue.
    ///
    /// - Parameters:
    ///   - messages: The messages, in order. Several messages can have 2 MiB together.
    ///   - timeout: The time limit for the call, or `nil` for the client's default.
    /// - Returns: The ID of each message, and whether it is new.
    /// - Throws: The errors of `enqueue(_:key:delay:group:attributes:timeout:)`.
    @discardableResult
    public func enqueue(all messages: [Queue.Submission], timeout: Duration? = nil) async throws -> [Queue.Added] {
        let command = try messages.count == 1 ? Queue.Command(adding: messages[0]) : Queue.Command(adding: messages)
        let reply = try await observed(as: "enqueue").process(command, timeout: timeout).reply
        return try results(of: reply, count: messages.count)
    }

    private func results(of reply: Queue.Reply, count: Int) throws(FlotillaError) -> [Queue.Added] {
        switch reply {
        case .enqueued(let id, let isNew) where count == 1: return [Queue.Added(id: id, isNew: isNew)]
        case .added(let results) where results.count == count: return results
        case .full: throw FlotillaError(.busy, "the queue \(name) is full")
        default: throw unexpectedResult
        }
    }

    package var unexpectedResult: FlotillaError {
        FlotillaError(.internalError, "unexpected result from the queue \(name)")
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

extension Queue.Command {
    /// Creates the command of the lowest state machine version that can add the message.
    package init(adding message: Queue.Submission) throws(FlotillaError) {
        if message.group != nil || !message.attributes.isEmpty {
            try self.init(adding: [message])
        } else if message.delayMilliseconds > 0 {
            self = .enqueueLater(message.body, key: message.key, milliseconds: message.delayMilliseconds)
        } else {
            self = .enqueue(message.body, key: message.key)
        }
    }

    package init(adding messages: [Queue.Submission]) throws(FlotillaError) {
        do { try Queue.Submission.check(messages) } catch { throw FlotillaError(.invalidArgument, error.message) }
        self = .add(messages)
    }
}
