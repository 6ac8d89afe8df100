import Flotilla
import Foundation
import NIOCore

/// Sends, receives and deletes messages.
extension Call {
    func sendMessage(to queue: OpenQueue) async throws -> JSON {
        let message = try SentMessage(input, to: queue.name, await queue.recentSettings())
        return .object(message.result(id: try await queue.cluster.enqueue(all: [message.submission])[0].id, in: queue))
    }

    func sendMessageBatch(to queue: OpenQueue) async throws -> JSON {
        var batch = try Batch(input, of: .sendMessageBatch)
        let (size, limit) = (batch.sum(of: SentMessage.size(in:)), QueueSettings.messageSizes.upperBound)
        guard size <= limit else {
            throw SQSError(
                .batchRequestTooLong,
                "Batch requests cannot be longer than \(limit) bytes. You have sent \(size) bytes.")
        }
        let settings = try await queue.recentSettings()
        let messages = batch.validate { (entry) throws(SQSError) in try SentMessage(entry, to: queue.name, settings) }
        // The later messages of a FIFO queue must not overtake a message that was refused.
        if queue.name.isFIFO, let error = batch.firstError { throw error }
        guard !messages.isEmpty else { return batch.json }
        for (message, added) in zip(messages, try await queue.cluster.enqueue(all: messages.map(\.value.submission))) {
            batch.succeed(message.id, with: message.value.result(id: added.id, in: queue))
        }
        return batch.json
    }

    func receiveMessage(from queue: OpenQueue) async throws -> JSON {
        let start = NIODeadline.now()
        let count = try input.number("MaxNumberOfMessages", in: 1...10) ?? 1
        let timeout = try input.number("VisibilityTimeout", in: QueueSettings.visibilityTimeouts)
        let wait = try input.number("WaitTimeSeconds", in: QueueSettings.waitTimes)
        let format = try ReceivedMessages(input)
        let settings = try await queue.recentSettings()
        let taken = try await queue.receive(
            count, for: .seconds(timeout ?? settings.visibilityTimeout),
            until: start + .seconds(Int64(wait ?? settings.waitTime)), by: caller)
        guard let (messages, time) = taken else { return [:] }
        return ["Messages": .list(messages.map { format.json(of: $0, takenAt: time, from: queue, by: caller) })]
    }

    // MARK: Actions on receipts

    /// An action that changes delivered messages, singly or in a batch.
    struct ReceiptAction<Change> {
        let change: (Parameters, ReceiptHandle, OpenQueue) throws(SQSError) -> Change
        let command: ([Change]) -> Queue.Command
        /// Whether the action succeeds for a message that was already deleted.
        let acceptsDeleted: Bool

        fileprivate func read(_ entry: Parameters, at queue: OpenQueue) throws(SQSError) -> (String, Change) {
            let handle = try entry.required("ReceiptHandle")
            return (handle, try change(entry, ReceiptHandle(handle, of: queue.id), queue))
        }

        fileprivate func error(for outcome: Queue.Outcome, of handle: String, at queue: OpenQueue) -> SQSError? {
            if outcome == .done || outcome == .gone && acceptsDeleted { return nil }
            let reason =
                outcome == .outdated && queue.name.isFIFO
                ? "The receipt handle has expired."
                : "Message does not exist or is not available for visibility timeout change."
            return SQSError(invalid: "ReceiptHandle", handle, reason: reason)
        }
    }

    var delete: ReceiptAction<Queue.Removal> {
        ReceiptAction(
            change: { _, handle, queue in
                Queue.Removal(id: handle.receipt.id, count: queue.name.isFIFO ? handle.receipt.count : nil)
            }, command: Queue.Command.remove, acceptsDeleted: true)
    }

    var changeVisibility: ReceiptAction<Queue.Hiding> {
        ReceiptAction(
            change: { (entry, handle, queue) throws(SQSError) in
                let limits = QueueSettings.visibilityTimeouts
                guard let seconds = try entry.number("VisibilityTimeout", in: limits) else {
                    throw SQSError(missing: "VisibilityTimeout")
                }
                let age = Date.now.timeIntervalSince1970 - Double(handle.deliveredAt.nanosecondsSince1970) / 1e9
                guard seconds == 0 || Int(age) + seconds <= limits.upperBound else {
                    throw SQSError(
                        invalid: "VisibilityTimeout", seconds,
                        reason: "Total VisibilityTimeout for the message is beyond the limit [43200 seconds]")
                }
                return Queue.Hiding(
                    handle.receipt, milliseconds: UInt64(seconds) * 1_000, isLateAllowed: !queue.name.isFIFO)
            }, command: Queue.Command.hide, acceptsDeleted: false)
    }

    func single<Change>(_ action: ReceiptAction<Change>, at queue: OpenQueue) async throws -> JSON {
        // Notice if another cluster has taken the name, because its receipts would be refused.
        _ = try await queue.recentSettings()
        let (handle, change) = try action.read(input, at: queue)
        for outcome in try await queue.outcomes(of: action.command([change])) {
            if let error = action.error(for: outcome, of: handle, at: queue) { throw error }
        }
        return [:]
    }

    func batch<Change>(_ action: ReceiptAction<Change>, named name: Action, at queue: OpenQueue) async throws -> JSON {
        var batch = try Batch(input, of: name)
        _ = try await queue.recentSettings()
        let changes = batch.validate { (entry) throws(SQSError) in try action.read(entry, at: queue) }
        guard !changes.isEmpty else { return batch.json }
        for (change, outcome) in zip(changes, try await queue.outcomes(of: action.command(changes.map(\.value.1)))) {
            if let error = action.error(for: outcome, of: change.value.0, at: queue) {
                batch.fail(change.id, with: error)
            } else {
                batch.succeed(change.id, with: [])
            }
        }
        return batch.json
    }
}
