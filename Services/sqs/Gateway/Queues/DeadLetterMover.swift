import Flotilla
import NIOCore
import Synchronization

/// Moves the dead letters of a queue to the target of its `RedrivePolicy`.
///
/// A message is added to the target before it is dropped from the source, so a failure in between loses nothing.
final class DeadLetterMover: Sendable {
    /// How long the mover rests after a failure, such as a missing or full target.
    private static let pause = TimeAmount.seconds(5)

    private let state = Mutex<(step: Task<Void, Never>?, notBefore: NIODeadline)>((nil, .distantPast))

    func isActive(at queue: OpenQueue) -> Bool {
        queue.knownSettings.redrivePolicy != nil && state.withLock { $0.notBefore } <= .now()
    }

    /// Moves the first dead letters, or waits for a move that is in progress. Any others follow in the background.
    func moveSome(from queue: OpenQueue) async {
        guard isActive(at: queue) else { return }
        let step = state.withLock { state in
            let step = state.step ?? Task { await self.step(from: queue) }
            state.step = step
            return step
        }
        await step.value
    }

    private func step(from queue: OpenQueue) async {
        var (hasMoved, notBefore) = (false, NIODeadline.distantPast)
        do { hasMoved = try await movePage(from: queue) } catch {
            queue.tenant.meter.recordFailedMove(from: queue.cluster.name, SQSError(error))
            notBefore = .now() + Self.pause
        }
        state.withLock { $0 = (nil, notBefore) }
        if hasMoved { Task { await moveSome(from: queue) } }
    }

    private func movePage(from queue: OpenQueue) async throws -> Bool {
        let messages = try await queue.firstDeadLetters()
        guard !messages.isEmpty, let policy = try await queue.currentSettings().redrivePolicy else { return false }
        do {
            try await queue.tenant.withQueue(policy.target.name) { target in
                try await target.adopt(messages, of: queue) { message in
                    var attributes = message.attributes
                    attributes[StoredAttribute.sourceQueue] = queue.name.text
                    attributes[StoredAttribute.messageID] = message.sqsID(in: queue.id)
                    attributes[StoredAttribute.receiveCount] = String(message.receiveCount)
                    // Amazon gives a dead letter of a FIFO queue a new time.
                    attributes[StoredAttribute.sentAt] = queue.name.isFIFO ? nil : message.sentTimestamp
                    return attributes
                }
            }
        } catch let error as SQSError where error.kind == .queueDoesNotExist {
            throw SQSError(.queueDoesNotExist, "the dead-letter queue \(policy.target.name.text) does not exist")
        }
        try await queue.cluster.process(.drop(messages.map(\.id)))
        return true
    }
}
