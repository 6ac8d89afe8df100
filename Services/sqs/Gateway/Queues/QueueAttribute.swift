import Flotilla
import Foundation

/// The attributes that SQS defines for a queue.
enum QueueAttribute: String, CaseIterable, Sendable {
    case approximateNumberOfMessages = "ApproximateNumberOfMessages"
    case approximateNumberOfMessagesDelayed = "ApproximateNumberOfMessagesDelayed"
    case approximateNumberOfMessagesNotVisible = "ApproximateNumberOfMessagesNotVisible"
    case contentBasedDeduplication = "ContentBasedDeduplication"
    case createdTimestamp = "CreatedTimestamp"
    case deduplicationScope = "DeduplicationScope"
    case delaySeconds = "DelaySeconds"
    case fifoQueue = "FifoQueue"
    case fifoThroughputLimit = "FifoThroughputLimit"
    case kmsDataKeyReusePeriodSeconds = "KmsDataKeyReusePeriodSeconds"
    case kmsMasterKeyId = "KmsMasterKeyId"
    case lastModifiedTimestamp = "LastModifiedTimestamp"
    case maximumMessageSize = "MaximumMessageSize"
    case messageRetentionPeriod = "MessageRetentionPeriod"
    case policy = "Policy"
    case queueArn = "QueueArn"
    case receiveMessageWaitTimeSeconds = "ReceiveMessageWaitTimeSeconds"
    case redriveAllowPolicy = "RedriveAllowPolicy"
    case redrivePolicy = "RedrivePolicy"
    case sqsManagedSseEnabled = "SqsManagedSseEnabled"
    case visibilityTimeout = "VisibilityTimeout"

    init(named name: String) throws(SQSError) {
        guard let attribute = Self(rawValue: name) else { throw Self.unknown(name) }
        self = attribute
    }

    var label: String { QueueSettings.labelPrefix + rawValue }

    var isOnlyForFIFO: Bool { [.contentBasedDeduplication, .deduplicationScope, .fifoThroughputLimit].contains(self) }

    /// Validates a value that a client sets.
    ///
    /// - Returns: The value as it is stored and reported, or `nil` if it removes the attribute.
    func normalized(_ value: String, isFIFO: Bool) throws(SQSError) -> String? {
        guard isFIFO || !isOnlyForFIFO else { throw Self.unknown(rawValue) }
        switch self {
        case .delaySeconds: return try number(value, in: QueueSettings.delays)
        case .receiveMessageWaitTimeSeconds: return try number(value, in: QueueSettings.waitTimes)
        case .visibilityTimeout: return try number(value, in: QueueSettings.visibilityTimeouts)
        case .maximumMessageSize: return try number(value, in: QueueSettings.messageSizes)
        case .messageRetentionPeriod: return try number(value, in: 60...1_209_600)
        case .contentBasedDeduplication: return try choice(value.lowercased(), of: "true", "false")
        case .deduplicationScope: return try choice(value, of: "queue", "messageGroup")
        case .fifoThroughputLimit: return try choice(value, of: "perQueue", "perMessageGroupId")
        case .redrivePolicy: return value.isEmpty ? nil : try RedrivePolicy(value).text()
        case .redriveAllowPolicy: return value.isEmpty ? nil : try RedriveAllowPolicy(value).text
        case .fifoQueue:
            guard value.lowercased() == String(isFIFO) else { throw invalid("It must agree with the queue's name.") }
            return isFIFO ? "true" : nil
        case .policy where value.isEmpty, .kmsMasterKeyId where value.isEmpty: return nil
        case .kmsDataKeyReusePeriodSeconds where value == "300": return value
        case .sqsManagedSseEnabled where value.lowercased() == "false": return "false"
        case .policy: throw invalid("Flotilla does not support policies. Use the gateway's access keys and tenants.")
        case .kmsMasterKeyId, .kmsDataKeyReusePeriodSeconds, .sqsManagedSseEnabled:
            throw invalid("Flotilla does not encrypt stored messages. Use an encrypted file system.")
        default: throw Self.unknown(rawValue)
        }
    }

    private func number(_ value: String, in range: ClosedRange<Int>) throws(SQSError) -> String {
        guard let number = Int(value), range.contains(number) else {
            throw invalid("It must be a number from \(range.lowerBound) to \(range.upperBound).")
        }
        return String(number)
    }

    private func choice(_ value: String, of choices: String...) throws(SQSError) -> String {
        guard choices.contains(value) else { throw invalid("It must be \(choices.joined(separator: " or ")).") }
        return value
    }

    private func invalid(_ reason: String) -> SQSError {
        SQSError(.invalidAttributeValue, "Invalid value for the parameter \(rawValue). Reason: \(reason)")
    }

    private static func unknown(_ name: String) -> SQSError {
        SQSError(.invalidAttributeName, "Unknown Attribute \(quoting: name).")
    }
}

/// The validated attributes of `CreateQueue` or `SetQueueAttributes`.
struct AttributeChanges {
    private var values: [QueueAttribute: String?] = [:]

    init(_ texts: [String: String], isFIFO: Bool) throws(SQSError) {
        for (name, value) in texts.sorted(by: <) {
            let attribute = try QueueAttribute(named: name)
            values.updateValue(try attribute.normalized(value, isFIFO: isFIFO), forKey: attribute)
        }
    }

    var changesRedrivePolicy: Bool { values[.redrivePolicy] != nil }

    /// The policy that the request sets. It has been validated, so parsing it again cannot fail.
    var redrivePolicy: RedrivePolicy? { values[.redrivePolicy]?.flatMap { try? RedrivePolicy($0) } }

    /// Returns an attribute that has another value in an existing queue.
    func difference(from settings: QueueSettings, isFIFO: Bool) -> QueueAttribute? {
        values.first { attribute, value in
            // This attribute has only one valid value, which means the same as none.
            attribute != .kmsDataKeyReusePeriodSeconds && settings.value(of: attribute, isFIFO: isFIFO) != value
        }?.key
    }

    var optionChanges: Queue.OptionChanges {
        var changes = Queue.OptionChanges()
        for (attribute, value) in values {
            if attribute == .messageRetentionPeriod {
                changes.maximumAgeMilliseconds = value.flatMap { UInt64($0) }.map { $0 * 1_000 }
            } else {
                changes.labels.updateValue(value, forKey: attribute.label)
            }
        }
        changes.labels[QueueAttribute.lastModifiedTimestamp.label] = String(Int(Date.now.timeIntervalSince1970))
        return changes
    }
}
