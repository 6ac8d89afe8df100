import Flotilla
import Foundation

/// The SQS attributes and the tags of a queue. They are stored in the queue's labels, except for the retention period,
/// which is the queue's maximum age.
struct QueueSettings: Sendable {
    static let delays = 0...900
    static let waitTimes = 0...20
    static let visibilityTimeouts = 0...43_200
    static let messageSizes = 1_024...1_048_576
    static let labelPrefix = "sqs."
    static let tagPrefix = "sqs.tag."

    let options: Queue.Options
    let delay: Int
    let waitTime: Int
    let visibilityTimeout: Int
    let messageBytesMax: Int
    let deduplicatesByContent: Bool
    let deduplicatesByGroup: Bool
    let redrivePolicy: RedrivePolicy?

    /// Reads the labels. Any client of the nodes can change them, so an invalid value counts as absent.
    init(_ options: Queue.Options) {
        func label(_ attribute: QueueAttribute) -> String? { options.labels[attribute.label] }
        func number(_ attribute: QueueAttribute, in range: ClosedRange<Int>) -> Int? {
            label(attribute).flatMap { Int($0) }.flatMap { range.contains($0) ? $0 : nil }
        }
        self.options = options
        delay = number(.delaySeconds, in: Self.delays) ?? 0
        waitTime = number(.receiveMessageWaitTimeSeconds, in: Self.waitTimes) ?? 0
        visibilityTimeout = number(.visibilityTimeout, in: Self.visibilityTimeouts) ?? 30
        messageBytesMax = number(.maximumMessageSize, in: Self.messageSizes) ?? Self.messageSizes.upperBound
        deduplicatesByContent = label(.contentBasedDeduplication) == "true"
        deduplicatesByGroup = label(.deduplicationScope) == "messageGroup"
        redrivePolicy = label(.redrivePolicy).flatMap { try? RedrivePolicy($0) }
    }

    /// Whether `CreateQueue` has stored its attributes.
    var isConfigured: Bool { options.labels[QueueAttribute.createdTimestamp.label] != nil }

    var tags: [String: String] {
        var tags: [String: String] = [:]
        for (label, value) in options.labels where label.utf8.starts(with: Self.tagPrefix.utf8) {
            tags[String(bytes: label.utf8.dropFirst(Self.tagPrefix.utf8.count))] = value
        }
        return tags
    }

    /// Returns the value of an attribute that does not depend on the messages, or `nil` if the queue has none.
    func value(of attribute: QueueAttribute, isFIFO: Bool) -> String? {
        guard isFIFO || !attribute.isOnlyForFIFO else { return nil }
        let label = options.labels[attribute.label]
        return switch attribute {
        case .delaySeconds: String(delay)
        case .receiveMessageWaitTimeSeconds: String(waitTime)
        case .visibilityTimeout: String(visibilityTimeout)
        case .maximumMessageSize: String(messageBytesMax)
        case .messageRetentionPeriod:
            options.maximumAgeMilliseconds == 0 ? "345600" : String(options.maximumAgeMilliseconds / 1_000)
        case .fifoQueue: isFIFO ? "true" : nil
        case .contentBasedDeduplication: String(deduplicatesByContent)
        case .deduplicationScope: label ?? "queue"
        case .fifoThroughputLimit: label ?? "perQueue"
        case .sqsManagedSseEnabled: "false"
        default: label
        }
    }
}
