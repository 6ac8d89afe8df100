import Flotilla
import Foundation
import Synchronization

/// The redrives that this gateway runs for one tenant. There is at most one for each queue.
final class Redrives: Sendable {
    private let state = Mutex<(isStopping: Bool, running: [String: Task<Void, Never>])>((false, [:]))

    fileprivate var isStopping: Bool { state.withLock { $0.isStopping } }

    /// Records a task, and runs it in the background.
    func start(_ task: MoveTask, at queue: OpenQueue, memory: SharedLimit) async throws {
        try await task.register(at: queue)
        state.withLock { state in
            state.running[task.handle] = Task {
                var redrive = Redrive(task: task, queue: queue, memory: memory)
                await redrive.run()
                self.state.withLock { $0.running[task.handle] = nil }
            }
        }
    }

    /// Ends all redrives after their current steps.
    func stop() async {
        let running = state.withLock { state in
            state.isStopping = true
            return Array(state.running.values)
        }
        for task in running { await task.value }
    }
}

/// Moves the messages of a dead-letter queue to their original queues, or to the task's destination.
private struct Redrive {
    private static let hidingTime = Duration.seconds(60)
    private static let straysMax = 10_000

    var task: MoveTask
    let queue: OpenQueue
    let memory: SharedLimit
    /// The messages without a destination, by ID. They stay hidden until the end, so that they do not block the others.
    var strays: [UInt64: Queue.Receipt] = [:]

    mutating func run() async {
        let start = ContinuousClock.now
        var failure: String?
        do {
            while try await step() {
                if let rate = task.messagesPerSecond {
                    try await Task.sleep(until: start + .seconds(task.moved) / rate)
                }
                if queue.tenant.redrives.isStopping { throw SQSError(.serviceUnavailable, MoveTask.gatewayStopped) }
                if task.recordedAt + 1 < .now, try await !task.record(at: queue) { return }
            }
        } catch { failure = "\(quoting: SQSError(error).message)" }
        if !strays.isEmpty, failure == nil {
            failure = """
                CouldNotDetermineMessageSource: \(strays.count) of the messages have no original queue, or that queue \
                was deleted. Set DestinationArn to move them.
                """
        }
        task.end(failure: failure)
        // If these calls fail, the messages become visible later, and the outdated record reports the task as failed.
        try? await queue.giveBack(Array(strays.values))
        _ = try? await task.record(at: queue)
    }

    /// Moves up to ten messages, and returns `false` at the end. The task takes only as many messages as the queue had
    /// at the start, because a message that fails again comes back.
    private mutating func step() async throws -> Bool {
        let count = min(10, task.total - task.moved - strays.count, task.messagesPerSecond ?? .max)
        guard count > 0, strays.count < Self.straysMax else { return false }
        let reservation = Reservation(in: memory, for: queue.tenant.name, on: nil)
        defer { reservation.release() }
        var messages = try await queue.take(count, for: Self.hidingTime, within: reservation).messages[...]
        guard !messages.isEmpty else { return false }
        let given = task.destinationARN.flatMap { QueueReference(arn: $0)?.name }
        while let first = messages.first {
            let batch = Array(messages.prefix { given != nil || $0.sourceQueue == first.sourceQueue })
            do {
                try await move(batch, to: given ?? first.sourceQueue)
                task.moved += batch.count
            } catch let error as SQSError where error.kind == .queueDoesNotExist && given == nil {
                for message in batch { strays[message.id] = message.receipt }
            } catch {
                try await queue.giveBack(messages.map(\.receipt))
                throw error
            }
            messages.removeFirst(batch.count)
        }
        return true
    }

    private func move(_ messages: [Queue.Delivery], to name: QueueName?) async throws {
        guard let name else { throw SQSError.queueDoesNotExist }
        let history = [
            StoredAttribute.sourceQueue, StoredAttribute.messageID, StoredAttribute.receiveCount,
            StoredAttribute.sentAt,
        ]
        try await queue.tenant.withQueue(name) { target in
            try await target.adopt(messages, of: queue) { $0.attributes.filter { !history.contains($0.key) } }
        }
        _ = try await queue.outcomes(of: .remove(messages.map { Queue.Removal(id: $0.id) }))
    }
}
