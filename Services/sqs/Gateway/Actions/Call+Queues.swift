import Flotilla
import Foundation

/// Creates, finds and deletes queues, and changes their attributes and tags.
extension Call {
    private static let deduplicationMilliseconds: UInt64 = 5 * 60_000
    private static let tagsMax = 50

    func createQueue() async throws -> JSON {
        let texts = try input.texts("Attributes")
        guard let text = try input.text("QueueName") else { throw SQSError(missing: "QueueName") }
        guard let name = QueueName(text) else {
            throw SQSError(
                .invalidParameterValue,
                "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length")
        }
        guard name.isFIFO == (texts[QueueAttribute.fifoQueue.rawValue]?.lowercased() == "true") else {
            throw SQSError(
                .invalidParameterValue, "A queue's name must end with .fifo if and only if FifoQueue is true.")
        }
        let attributes = try AttributeChanges(texts, isFIFO: name.isFIFO)
        var initial = attributes.optionChanges
        initial.labels[QueueAttribute.createdTimestamp.label] = String(Int(Date.now.timeIntervalSince1970))
        initial.labels.merge(try tagLabels(in: "tags", adding: [:], to: name)) { $1 }
        if name.isFIFO { initial.deduplicationMilliseconds = Self.deduplicationMilliseconds }
        try await checkTarget(of: attributes.redrivePolicy, for: name)
        try await tenant.createCluster(for: name, deliveriesMax: attributes.redrivePolicy?.receivesMax ?? .max)
        try await tenant.withQueue(name) { queue in
            // Starting the cluster and storing the attributes are two steps, so any request completes an empty queue
            // that has no attributes. A queue with messages is in use, and must not change.
            let status = try await queue.status()
            let isEmpty = status.ready + status.held + status.delayed + status.dead == 0
            let settings = try await queue.change { $0.isConfigured || !isEmpty ? nil : initial }
            if let attribute = attributes.difference(from: settings, isFIFO: name.isFIFO) {
                throw SQSError(
                    .queueNameExists,
                    "A queue already exists with the same name and a different value for attribute \(attribute.rawValue)"
                )
            }
            if let policy = settings.redrivePolicy, policy.receivesMax != status.limits?.deliveriesMax {
                try await queue.applyRedrivePolicy()
            }
        }
        return ["QueueUrl": caller.url(of: name)]
    }

    func deleteQueue() async throws -> JSON {
        try await tenant.delete(try queueName())
        return [:]
    }

    func getQueueURL() async throws -> JSON {
        let (text, owner) = (try input.required("QueueName"), try input.text("QueueOwnerAWSAccountId"))
        guard let name = tenant.own(QueueName(text).map { QueueReference(name: $0, account: owner) }) else {
            throw SQSError.queueDoesNotExist
        }
        _ = try await tenant.withQueue(name) { try await $0.currentSettings() }
        return ["QueueUrl": caller.url(of: name)]
    }

    func listQueues() async throws -> JSON {
        let prefix = try input.text("QueueNamePrefix") ?? ""
        let (urls, token) = try await page { $0.text.hasPrefix(prefix) }
        return ["QueueUrls": JSON(unlessEmpty: urls), "NextToken": token]
    }

    /// Returns the URLs of the queues that satisfy `isWanted`, as `MaxResults` and `NextToken` select them.
    func page(where isWanted: (QueueName) async throws -> Bool) async throws -> (urls: [JSON], token: JSON?) {
        let limit = try input.number("MaxResults", in: 1...1_000) ?? .max
        let after = try input.text("NextToken") ?? ""
        guard after.isEmpty || QueueName(after) != nil else {
            throw SQSError(invalid: "NextToken", after, reason: "It is not from an earlier response.")
        }
        var names: [QueueName] = []
        for name in try await tenant.queueNames() where name.text > after {
            guard try await isWanted(name) else { continue }
            guard names.count < limit else { return (names.map(caller.url(of:)), names.last.map { .text($0.text) }) }
            names.append(name)
        }
        return (names.map(caller.url(of:)), nil)
    }

    func purgeQueue(_ queue: OpenQueue) async throws -> JSON {
        try await queue.cluster.purge([.ready, .delayed, .held, .dead])
        return [:]
    }

    // MARK: Attributes

    func getQueueAttributes(of queue: OpenQueue) async throws -> JSON {
        let names: [String] = try input.list("AttributeNames")
        let named = try names.filter { $0 != "All" }.map(QueueAttribute.init(named:))
        let settings = try await queue.currentSettings()
        await queue.deadLetters.moveSome(from: queue)
        let status = try await queue.status()
        var values: [String: String] = [:]
        for attribute in names.contains("All") ? QueueAttribute.allCases : named {
            values[attribute.rawValue] =
                switch attribute {
                case .approximateNumberOfMessages: String(status.ready)
                case .approximateNumberOfMessagesDelayed: String(status.delayed)
                // Dead letters that have not been moved still belong to this queue.
                case .approximateNumberOfMessagesNotVisible: String(status.held + status.dead)
                case .redrivePolicy: settings.redrivePolicy?.text(limit: status.limits?.deliveriesMax)
                case .queueArn: caller.arn(of: queue.name)
                default: settings.value(of: attribute, isFIFO: queue.name.isFIFO)
                }
        }
        return ["Attributes": JSON(unlessEmpty: values)]
    }

    func setQueueAttributes(of queue: OpenQueue) async throws -> JSON {
        let texts = try input.texts("Attributes")
        guard !texts.isEmpty else { throw SQSError(missing: "Attribute.Name") }
        let attributes = try AttributeChanges(texts, isFIFO: queue.name.isFIFO)
        try await checkTarget(of: attributes.redrivePolicy, for: queue.name)
        try await queue.change { _ in attributes.optionChanges }
        if attributes.changesRedrivePolicy { try await queue.applyRedrivePolicy() }
        return [:]
    }

    // MARK: Tags

    func tagQueue(_ queue: OpenQueue) async throws -> JSON {
        guard try !input.texts("Tags").isEmpty else { throw SQSError(missing: "Tags") }
        try await queue.change {
            Queue.OptionChanges(labels: try tagLabels(in: "Tags", adding: $0.tags, to: queue.name))
        }
        return [:]
    }

    func untagQueue(_ queue: OpenQueue) async throws -> JSON {
        let keys: [String] = try input.list("TagKeys")
        guard !keys.isEmpty else {
            throw SQSError(.invalidParameterValue, "Tag keys must be between 1 and 128 characters in length.")
        }
        try await queue.change { settings in
            var changes = Queue.OptionChanges()
            for key in Set(settings.tags.keys).intersection(keys) {
                changes.labels.updateValue(nil, forKey: QueueSettings.tagPrefix + key)
            }
            return changes
        }
        return [:]
    }

    /// Validates the tags in a parameter, and returns their labels.
    private func tagLabels(
        in parameter: String, adding existing: [String: String], to queue: QueueName
    ) throws(SQSError) -> [String: String?] {
        let tags = try input.texts(parameter)
        guard Set(existing.keys).union(tags.keys).count <= Self.tagsMax else {
            throw SQSError(.invalidParameterValue, "Too many tags added for queue \(queue.text).")
        }
        var labels: [String: String?] = [:]
        for (key, value) in tags {
            guard (1...128).contains(key.utf16.count), value.utf16.count <= 256 else {
                throw SQSError(
                    .invalidParameterValue, "A tag's key must have 1 to 128 characters, and its value at most 256.")
            }
            labels[QueueSettings.tagPrefix + key] = value
        }
        return labels
    }
}
