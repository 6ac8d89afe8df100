import NIOCore

/// The attribute that names a queue's dead-letter queue.
struct RedrivePolicy: Sendable {
    let target: QueueReference
    let receivesMax: UInt32
    private let arn: String

    init(_ json: String) throws(SQSError) {
        func invalid(_ reason: String) -> SQSError { SQSError(invalid: "RedrivePolicy", json, reason: reason) }
        // The reasons below replace the errors of the parser.
        guard let fields = try? Parameters(json: ByteBuffer(string: json)),
            Set(fields.names).isSubset(of: ["deadLetterTargetArn", "maxReceiveCount"])
        else { throw invalid("It must be a JSON object with deadLetterTargetArn and maxReceiveCount.") }
        guard let arn = try? fields.text("deadLetterTargetArn"), let target = QueueReference(arn: arn) else {
            throw invalid("deadLetterTargetArn must be the ARN of a queue.")
        }
        let number = try? fields.number("maxReceiveCount", in: 1...1_000)
        let count = fields.names.count == 1 ? 10 : number ?? (try? fields.text("maxReceiveCount")).flatMap { Int($0) }
        guard let count, (1...1_000).contains(count) else {
            throw invalid("maxReceiveCount must be a number from 1 to 1000.")
        }
        (self.target, self.arn, receivesMax) = (target, arn, UInt32(count))
    }

    /// Returns the policy as it is stored and reported.
    ///
    /// - Parameter limit: The queue's delivery limit, which an operator may have changed since the policy was set.
    func text(limit: UInt32? = nil) -> String {
        let policy: JSON = ["deadLetterTargetArn": .text(arn), "maxReceiveCount": .number(Int(limit ?? receivesMax))]
        return String(buffer: policy.encoded)
    }
}

/// The attribute that restricts which queues may use a queue for their dead letters.
struct RedriveAllowPolicy {
    /// The allowed queues, or `nil` if all are allowed.
    private let sources: [QueueName]?
    /// The policy as it is stored and reported.
    let text: String

    init(_ json: String) throws(SQSError) {
        let invalid = SQSError(
            invalid: "RedriveAllowPolicy", json,
            reason: "redrivePermission must be allowAll, denyAll, or byQueue with 1 to 10 sourceQueueArns.")
        // That reason replaces the errors of the parser.
        guard let fields = try? Parameters(json: ByteBuffer(string: json)),
            Set(fields.names).isSubset(of: ["redrivePermission", "sourceQueueArns"]),
            let permission = try? fields.text("redrivePermission"),
            let arns: [String] = try? fields.list("sourceQueueArns", limit: 10),
            case let names = arns.compactMap({ QueueReference(arn: $0)?.name }), names.count == arns.count,
            arns.isEmpty ? ["allowAll", "denyAll"].contains(permission) : permission == "byQueue"
        else { throw invalid }
        sources = permission == "allowAll" ? nil : names
        let policy: JSON = [
            "redrivePermission": .text(permission), "sourceQueueArns": JSON(unlessEmpty: arns.map(JSON.text)),
        ]
        text = String(buffer: policy.encoded)
    }

    func allows(_ source: QueueName) -> Bool { sources?.contains(source) ?? true }
}
