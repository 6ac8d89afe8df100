/// The actions of the SQS API.
enum Action: String, Sendable {
    case addPermission = "AddPermission"
    case cancelMessageMoveTask = "CancelMessageMoveTask"
    case changeMessageVisibility = "ChangeMessageVisibility"
    case changeMessageVisibilityBatch = "ChangeMessageVisibilityBatch"
    case createQueue = "CreateQueue"
    case deleteMessage = "DeleteMessage"
    case deleteMessageBatch = "DeleteMessageBatch"
    case deleteQueue = "DeleteQueue"
    case getQueueAttributes = "GetQueueAttributes"
    case getQueueUrl = "GetQueueUrl"
    case listDeadLetterSourceQueues = "ListDeadLetterSourceQueues"
    case listMessageMoveTasks = "ListMessageMoveTasks"
    case listQueueTags = "ListQueueTags"
    case listQueues = "ListQueues"
    case purgeQueue = "PurgeQueue"
    case receiveMessage = "ReceiveMessage"
    case removePermission = "RemovePermission"
    case sendMessage = "SendMessage"
    case sendMessageBatch = "SendMessageBatch"
    case setQueueAttributes = "SetQueueAttributes"
    case startMessageMoveTask = "StartMessageMoveTask"
    case tagQueue = "TagQueue"
    case untagQueue = "UntagQueue"

    /// Parses the header `X-Amz-Target`.
    init?(target: String) {
        let prefix = "AmazonSQS.".utf8
        guard target.utf8.starts(with: prefix) else { return nil }
        self.init(rawValue: String(bytes: target.utf8.dropFirst(prefix.count)))
    }
}

/// An authenticated request.
struct Call {
    /// What the gateway knows about a request apart from its body.
    struct Caller: Sendable {
        let tenant: Tenant
        let host: String
        let region: String
        let connection: Connection
        let memory: Reservation

        func url(of queue: QueueName) -> JSON {
            let base = tenant.settings.publicURL ?? "\(tenant.settings.scheme)://\(host)"
            return .text("\(base)/\(tenant.name.account)/\(queue.text)")
        }

        func arn(of queue: QueueName) -> String { "arn:aws:sqs:\(region):\(tenant.name.account):\(queue.text)" }
    }

    let caller: Caller
    let input: Parameters

    init(_ caller: Caller, _ input: Parameters) { (self.caller, self.input) = (caller, input) }

    var tenant: Tenant { caller.tenant }

    func perform(_ action: Action) async throws -> JSON {
        switch action {
        case .sendMessage: try await onQueue(sendMessage)
        case .sendMessageBatch: try await onQueue(sendMessageBatch)
        case .receiveMessage: try await onQueue(receiveMessage)
        case .deleteMessage: try await onQueue { try await single(delete, at: $0) }
        case .deleteMessageBatch: try await onQueue { try await batch(delete, named: action, at: $0) }
        case .changeMessageVisibility: try await onQueue { try await single(changeVisibility, at: $0) }
        case .changeMessageVisibilityBatch:
            try await onQueue { try await batch(changeVisibility, named: action, at: $0) }
        case .createQueue: try await createQueue()
        case .deleteQueue: try await deleteQueue()
        case .getQueueUrl: try await getQueueURL()
        case .listQueues: try await listQueues()
        case .purgeQueue: try await onQueue(purgeQueue)
        case .getQueueAttributes: try await onQueue(getQueueAttributes)
        case .setQueueAttributes: try await onQueue(setQueueAttributes)
        case .tagQueue: try await onQueue(tagQueue)
        case .untagQueue: try await onQueue(untagQueue)
        case .listQueueTags: try await onQueue { ["Tags": JSON(unlessEmpty: try await $0.currentSettings().tags)] }
        case .listDeadLetterSourceQueues: try await onQueue(listDeadLetterSourceQueues)
        case .startMessageMoveTask: try await startMessageMoveTask()
        case .listMessageMoveTasks: try await listMessageMoveTasks()
        case .addPermission, .removePermission, .cancelMessageMoveTask:
            throw SQSError(.unsupportedOperation, "Flotilla does not support \(action.rawValue).")
        }
    }

    /// Returns the queue that the parameter `QueueUrl` names. Another tenant's queue does not exist for the caller.
    func queueName() throws(SQSError) -> QueueName {
        guard let name = tenant.own(QueueReference(url: try input.required("QueueUrl"))) else {
            throw .queueDoesNotExist
        }
        return name
    }

    private func onQueue(
        _ work: (OpenQueue) async throws -> JSON
    ) async throws -> JSON {
        try await tenant.withQueue(try queueName(), work)
    }
}
