import Flotilla
import Foundation

/// The actions that concern dead-letter queues.
extension Call {
    /// Throws unless the policy's target can be the dead-letter queue of `source`.
    func checkTarget(of policy: RedrivePolicy?, for source: QueueName) async throws {
        guard let policy else { return }
        func invalid(_ reason: String) -> SQSError { SQSError(invalid: "RedrivePolicy", policy.text(), reason: reason) }
        guard let target = tenant.own(policy.target), let settings = try await settings(of: target) else {
            throw invalid("Dead letter target does not exist.")
        }
        guard target != source else { throw invalid("A queue cannot be its own dead-letter queue.") }
        guard target.isFIFO == source.isFIFO else {
            throw invalid("Dead-letter queue must be same type of queue as the source.")
        }
        if let allowed = settings.value(of: .redriveAllowPolicy, isFIFO: target.isFIFO),
            try !RedriveAllowPolicy(allowed).allows(source)
        {
            throw invalid("The RedriveAllowPolicy of the dead-letter queue does not allow this queue.")
        }
    }

    func listDeadLetterSourceQueues(of queue: OpenQueue) async throws -> JSON {
        _ = try await queue.currentSettings()
        let (urls, token) = try await page { try await settings(of: $0)?.redrivePolicy?.target.name == queue.name }
        return ["queueUrls": .list(urls), "NextToken": token]
    }

    func startMessageMoveTask() async throws -> JSON {
        let rate = try input.number("MaxNumberOfMessagesPerSecond", in: 1...500)
        let source = try await existingQueue(in: "SourceArn")
        let destinationARN = try input.text("DestinationArn").flatMap { $0.isEmpty ? nil : $0 }
        if let destinationARN {
            let destination = try await existingQueue(in: "DestinationArn")
            guard destination != source, destination.isFIFO == source.isFIFO else {
                throw SQSError(
                    invalid: "DestinationArn", destinationARN, reason: "It must be another queue of the same type.")
            }
        }
        guard try await isDeadLetterQueue(source) else {
            throw SQSError(.invalidParameterValue, "Source queue must be configured as a Dead Letter Queue.")
        }
        return try await tenant.withQueue(source) { queue in
            let total = try await queue.status().ready
            let task = MoveTask(destinationARN: destinationARN, messagesPerSecond: rate, total: total)
            try await tenant.redrives.start(task, at: queue, memory: caller.memory.limit)
            return ["TaskHandle": .text(task.handle)]
        }
    }

    func listMessageMoveTasks() async throws -> JSON {
        let limit = try input.number("MaxResults", in: 1...10) ?? 1
        let source = try await existingQueue(in: "SourceArn")
        let tasks = try await tenant.withQueue(source) { MoveTask.all(in: try await $0.currentSettings()) }
        let results: [JSON] = tasks.prefix(limit).map { task in
            [
                "TaskHandle": task.status == .running ? .text(task.handle) : nil, "Status": .text(task.status.rawValue),
                "SourceArn": .text(caller.arn(of: source)), "DestinationArn": task.destinationARN.map(JSON.text),
                "MaxNumberOfMessagesPerSecond": task.messagesPerSecond.map(JSON.number),
                "ApproximateNumberOfMessagesMoved": .number(task.moved),
                "ApproximateNumberOfMessagesToMove": .number(task.total), "FailureReason": task.failure.map(JSON.text),
                "StartedTimestamp": .number(
                    Int(exactly: (task.startedAt.timeIntervalSince1970 * 1_000).rounded()) ?? 0),
            ]
        }
        return ["Results": .list(results)]
    }

    private func isDeadLetterQueue(_ name: QueueName) async throws -> Bool {
        for other in try await tenant.queueNames() {
            if try await settings(of: other)?.redrivePolicy?.target.name == name { return true }
        }
        return false
    }

    /// Returns the queue whose ARN is in a parameter.
    private func existingQueue(in parameter: String) async throws -> QueueName {
        let arn = try input.required(parameter)
        guard let reference = QueueReference(arn: arn) else {
            throw SQSError(invalid: parameter, arn, reason: "It must be the ARN of a queue.")
        }
        guard let name = tenant.own(reference), try await settings(of: name) != nil else {
            throw SQSError(
                .resourceNotFound, "The resource that you specified for the \(parameter) parameter doesn't exist.")
        }
        return name
    }

    /// Returns the current settings of a queue, or `nil` if the queue does not exist.
    private func settings(of name: QueueName) async throws -> QueueSettings? {
        do { return try await tenant.withQueue(name) { try await $0.currentSettings() } } catch let error as SQSError
            where error.kind == .queueDoesNotExist
        {
            return nil
        }
    }
}
