import Flotilla
import Foundation
import NIOCore

/// Converts deliveries to the messages of a `ReceiveMessage` response, with the attributes that the request selects.
struct ReceivedMessages {
    /// Marks a message whose body was not valid SQS text. It is returned even if the request does not select it.
    private static let encodingAttribute = "Flotilla.Encoding"

    private let systemNames: Set<String>
    private let patterns: [String]

    init(_ input: Parameters) throws(SQSError) {
        systemNames = Set(try input.list("MessageSystemAttributeNames") + input.list("AttributeNames"))
        patterns = try input.list("MessageAttributeNames")
    }

    func json(
        of message: Queue.Delivery, takenAt time: LeaderTime, from queue: OpenQueue, by caller: Call.Caller
    ) -> JSON {
        var attributes = MessageAttributes(stored: message.attributes, where: isSelected)
        var body = message.body.withUnsafeReadableBytes { String(validating: $0, as: UTF8.self) }
        if body?.isMessageText != true {
            body = message.body.withUnsafeReadableBytes { Data($0).base64EncodedString() }
            attributes.set(Self.encodingAttribute, to: "base64")
        }
        let receipt = ReceiptHandle(
            cluster: queue.id, receipt: message.receipt, deliveredAt: time)
        return [
            "MessageId": .text(message.sqsID(in: queue.id)), "ReceiptHandle": .text(receipt.text),
            "Body": body.map(JSON.text), "MD5OfBody": body.map { .text($0.md5) },
            "Attributes": JSON(unlessEmpty: systemAttributes(of: message, takenAt: time, from: queue, by: caller)),
            "MessageAttributes": attributes.json, "MD5OfMessageAttributes": attributes.md5,
        ]
    }

    private func isSelected(_ name: String) -> Bool {
        patterns.contains { pattern in
            ["All", "*", name].contains(pattern) || pattern.hasSuffix(".*") && name.hasPrefix(pattern.dropLast(2))
        }
    }

    private func systemAttributes(
        of message: Queue.Delivery, takenAt time: LeaderTime, from queue: OpenQueue, by caller: Call.Caller
    ) -> [String: String] {
        guard !systemNames.isEmpty else { return [:] }
        let stored = message.attributes
        var all: [String: String] = [
            "SenderId": caller.tenant.name.account, "SentTimestamp": message.sentTimestamp,
            "ApproximateReceiveCount": String(message.receiveCount),
            "ApproximateFirstReceiveTimestamp": (message.firstDeliveredAt ?? time).timestamp,
        ]
        all["AWSTraceHeader"] = stored[StoredAttribute.traceHeader]
        all["MessageGroupId"] = message.group ?? stored[StoredAttribute.groupID]
        all["MessageDeduplicationId"] = stored[StoredAttribute.deduplicationID]
        all["SequenceNumber"] = queue.name.isFIFO ? String(sequenceNumber: message.id) : nil
        all["DeadLetterQueueSourceArn"] = message.sourceQueue.map(caller.arn(of:))
        return systemNames.contains("All") ? all : all.filter { systemNames.contains($0.key) }
    }
}

extension Queue.Delivery {
    func sqsID(in cluster: ClusterID) -> String { attributes[StoredAttribute.messageID] ?? cluster.messageID(id) }

    var sentTimestamp: String { attributes[StoredAttribute.sentAt] ?? enqueuedAt?.timestamp ?? "0" }

    /// The number of deliveries, including those of a dead letter in its original queue.
    var receiveCount: Int { Int(count) + Int(attributes[StoredAttribute.receiveCount].flatMap(UInt32.init) ?? 0) }

    /// The original queue of a dead letter.
    var sourceQueue: QueueName? { attributes[StoredAttribute.sourceQueue].flatMap(QueueName.init) }
}

extension LeaderTime {
    /// The milliseconds since 1970.
    fileprivate var timestamp: String { String(nanosecondsSince1970 / 1_000_000) }
}

extension ClusterID {
    /// Returns the UUID for a message of this cluster. It is derived, so that a duplicate gets the original's UUID.
    func messageID(_ id: UInt64) -> String { String(uuid: high ^ low, id) }
}

extension String {
    /// Sequence numbers have a fixed length, because some clients compare them as text.
    init(sequenceNumber id: UInt64) { self = String(UInt128(id) + 10_000_000_000_000_000_000) }
}
