import Flotilla
import Foundation

/// A redrive, which moves the messages of a dead-letter queue to their original queues or to a given queue.
///
/// The gateway that started a task runs it, and records the progress in a label of the dead-letter queue.
struct MoveTask: Codable, Sendable {
    enum Status: String, Codable {
        case running = "RUNNING"
        case completed = "COMPLETED"
        case failed = "FAILED"
    }

    private static let label = QueueSettings.labelPrefix + "MoveTasks"
    /// How long a step hides its messages, and how long a running task may go without recording its progress.
    private static let patience: TimeInterval = 60

    private(set) var handle = UUID().uuidString.lowercased()
    let destinationARN: String?
    let messagesPerSecond: Int?
    let total: Int
    private(set) var startedAt = Date.now
    private(set) var moved = 0
    private(set) var status = Status.running
    private(set) var failure: String?
    private var recordedAt = Date.now

    init(destinationARN: String?, messagesPerSecond: Int?, total: Int) {
        (self.destinationARN, self.messagesPerSecond, self.total) = (destinationARN, messagesPerSecond, total)
    }

    /// Returns a queue's last ten tasks, beginning with the newest.
    static func all(in settings: QueueSettings) -> [MoveTask] {
        // Any client of the nodes can change the label, so an invalid value counts as absent.
        let tasks = settings.options.labels[label].flatMap {
            try? JSONDecoder().decode([Self].self, from: Data($0.utf8))
        }
        return (tasks ?? []).map { task in
            var task = task
            if task.status == .running, task.recordedAt + patience < .now {
                (task.status, task.failure) = (.failed, "The gateway that ran the task has stopped. Start a new task.")
            }
            return task
        }
    }

    /// Records the task, and runs it in the background.
    func start(at queue: OpenQueue, memory: SharedLimit) async throws {
        try await queue.change { settings in
            let tasks = Self.all(in: settings)
            guard tasks.first?.status != .running else {
                throw SQSError(
                    .invalidParameterValue,
                    "There is already a task running. Only one active task is allowed for a source queue arn at a given time."
                )
            }
            return try Self.storing([self] + tasks.prefix(9))
        }
        Task { await run(at: queue.name, of: queue.tenant, memory: memory) }
    }

    private static func storing(_ tasks: [MoveTask]) throws -> Queue.OptionChanges {
        Queue.OptionChanges(labels: [label: String(bytes: try JSONEncoder().encode(tasks))])
    }

    private func run(at name: QueueName, of tenant: Tenant, memory: SharedLimit) async {
        var task = self
        let start = ContinuousClock.now
        while task.status == .running {
            do {
                let reservation = Reservation(in: memory, for: tenant.name, on: nil)
                try await tenant.withQueue(name) { try await task.step(at: $0, within: reservation) }
                reservation.release()
                if let messagesPerSecond, task.status == .running {
                    try await Task.sleep(until: start + .seconds(task.moved) / messagesPerSecond)
                }
            } catch { (task.status, task.failure) = (.failed, "\(quoting: SQSError(error).message)") }
            guard task.status != .running || task.recordedAt + 1 < .now else { continue }
            // If the progress can't be recorded, end the task. It is reported as failed once the record is outdated.
            guard (try? await tenant.withQueue(name) { try await task.record(at: $0) }) == true else { return }
        }
    }

    /// Returns `false` if the task is already considered failed.
    private mutating func record(at queue: OpenQueue) async throws -> Bool {
        recordedAt = .now
        var isCurrent = false
        try await queue.change { [self] settings in
            let tasks = Self.all(in: settings)
            isCurrent = tasks.first?.handle == handle && tasks.first?.status == .running
            return isCurrent ? try Self.storing([self] + tasks.dropFirst()) : nil
        }
        return isCurrent
    }

    /// Moves up to ten messages. The task ends after `total` messages, because those that fail again come back.
    private mutating func step(at queue: OpenQueue, within memory: Reservation) async throws {
        var (messages, bytes) = ([Queue.Delivery](), 0)
        if moved < total {
            let count = min(10, total - moved, messagesPerSecond ?? .max)
            messages = try await queue.cluster.takeOnce(count, for: .seconds(Self.patience), timeout: nil) { page in
                bytes += page.reduce(0) { $0 + $1.size }
                try memory.cover(bytes)
            }.messages
        }
        guard !messages.isEmpty else { return status = .completed }
        let given = destinationARN.flatMap { QueueReference(arn: $0)?.name }
        while let first = messages.first {
            let batch = Array(messages.prefix { given != nil || $0.sourceQueue == first.sourceQueue })
            do { try await Self.move(batch, from: queue, to: given ?? first.sourceQueue) } catch {
                try await queue.giveBack(messages)
                throw error
            }
            messages.removeFirst(batch.count)
            moved += batch.count
        }
    }

    private static func move(_ messages: [Queue.Delivery], from queue: OpenQueue, to name: QueueName?) async throws {
        guard let name else { throw SQSError(.invalidParameterValue, "CouldNotDetermineMessageSource") }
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
