import Crypto
import Flotilla
import NIOCore

/// A validated message of `SendMessage` or `SendMessageBatch`.
struct SentMessage {
    let submission: Queue.Submission
    private let sums: [(String, JSON?)]

    init(_ input: Parameters, to queue: QueueName, _ settings: QueueSettings) throws(SQSError) {
        let body = try input.required("MessageBody")
        let attributes = try MessageAttributes(input.object("MessageAttributes"))
        guard body.utf8.count + attributes.size <= settings.messageBytesMax else {
            throw SQSError(
                .invalidParameterValue,
                "One or more parameters are invalid. Reason: Message must be shorter than \(settings.messageBytesMax) bytes."
            )
        }
        guard body.isMessageText else {
            throw SQSError(
                .invalidMessageContents,
                """
                Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to \
                #xFFFD | #x10000 to #x10FFFF.
                """)
        }
        let system = try Self.systemAttributes(in: input)
        var submission = Queue.Submission(ByteBuffer(string: body), attributes: attributes.stored)
        submission.attributes[StoredAttribute.traceHeader] = system.stored["AWSTraceHeader"]
        let delay = try input.number("DelaySeconds", in: QueueSettings.delays)
        if queue.isFIFO {
            if let delay, delay > 0 { throw Self.wrongQueueType("DelaySeconds", delay) }
            try Self.order(&submission, input, settings)
        } else {
            if let id = try input.text("MessageDeduplicationId") {
                throw Self.wrongQueueType("MessageDeduplicationId", id)
            }
            submission.attributes[StoredAttribute.groupID] = try Self.token("MessageGroupId", in: input)
        }
        submission.delayMilliseconds = UInt64((queue.isFIFO ? nil : delay) ?? settings.delay) * 1_000
        self.submission = submission
        sums = [
            ("MD5OfMessageBody", .text(body.md5)), ("MD5OfMessageAttributes", attributes.md5),
            ("MD5OfMessageSystemAttributes", system.md5),
        ]
    }

    /// Returns the size that counts towards the limit of a batch. An invalid part counts as empty, and fails its entry.
    static func size(in input: Parameters) -> Int {
        ((try? input.text("MessageBody"))?.utf8.count ?? 0)
            + ((try? MessageAttributes(input.object("MessageAttributes")))?.size ?? 0)
    }

    /// Returns the members of the response, once the queue has given the message an ID.
    func result(id: UInt64, in queue: OpenQueue) -> [(String, JSON?)] {
        sums + [
            ("MessageId", .text(queue.id.messageID(id))),
            ("SequenceNumber", queue.name.isFIFO ? .text(String(sequenceNumber: id)) : nil),
        ]
    }

    private static func systemAttributes(in input: Parameters) throws(SQSError) -> MessageAttributes {
        let attributes = try MessageAttributes(input.object("MessageSystemAttributes"))
        if let name = attributes.stored.keys.first(where: { $0 != "AWSTraceHeader" }) {
            throw SQSError(
                invalid: "MessageSystemAttributes", name, reason: "Only AWSTraceHeader of type String is supported.")
        }
        guard attributes.size <= 4_096 else {
            throw SQSError(.invalidParameterValue, "AWSTraceHeader must not be longer than 4096 bytes.")
        }
        return attributes
    }

    /// Sets the group and the deduplication key of a message for a FIFO queue.
    private static func order(
        _ submission: inout Queue.Submission, _ input: Parameters, _ settings: QueueSettings
    ) throws(SQSError) {
        guard let group = try token("MessageGroupId", in: input) else { throw SQSError(missing: "MessageGroupId") }
        var id = try token("MessageDeduplicationId", in: input)
        if id == nil, settings.deduplicatesByContent {
            id = submission.body.sha256
        }
        guard let id else {
            throw SQSError(
                .invalidParameterValue,
                "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly"
            )
        }
        submission.group = group
        submission.attributes[StoredAttribute.deduplicationID] = id
        // The group and the ID together could exceed the size of a key. Neither contains a space.
        submission.key =
            settings.deduplicatesByGroup
            ? ByteBuffer(bytes: SHA256.hash(data: Array("\(group) \(id)".utf8))) : ByteBuffer(string: id)
    }

    private static func token(_ name: String, in input: Parameters) throws(SQSError) -> String? {
        guard let text = try input.text(name) else { return nil }
        guard (1...128).contains(text.utf8.count), text.utf8.allSatisfy({ (0x21...0x7e).contains($0) }) else {
            throw SQSError(
                invalid: name, text,
                reason: "\(name) can only include alphanumeric and punctuation characters. 1 to 128 in length.")
        }
        return text
    }

    private static func wrongQueueType(_ name: String, _ value: some CustomStringConvertible) -> SQSError {
        SQSError(invalid: name, value, reason: "The request include parameter that is not valid for this queue type.")
    }
}
