import Flotilla
import Foundation

/// The record of a redrive, which is stored in a label of the dead-letter queue.
struct MoveTask: Codable, Sendable {
    enum Status: String, Codable {
        case running = "RUNNING"
        case completed = "COMPLETED"
        case failed = "FAILED"
    }

    private static let label = QueueSettings.labelPrefix + "MoveTasks"
    /// How long a running task may go without recording its progress.
    private static let patience: TimeInterval = 60
    static let gatewayStopped = "The gateway that ran the task has stopped. Start a new task."

    private(set) var handle = UUID().uuidString.lowercased()
    let destinationARN: String?
    let messagesPerSecond: Int?
    let total: Int
    private(set) var startedAt = Date.now
    var moved = 0
    private(set) var status = Status.running
    private(set) var failure: String?
    private(set) var recordedAt = Date.now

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
                task.end(failure: gatewayStopped)
            }
            return task
        }
    }

    mutating func end(failure: String?) { (status, self.failure) = (failure == nil ? .completed : .failed, failure) }

    /// Stores a new task, unless another task is running.
    func register(at queue: OpenQueue) async throws {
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
    }

    /// Stores the progress, or returns `false` if the task is already considered failed.
    mutating func record(at queue: OpenQueue) async throws -> Bool {
        recordedAt = .now
        var isCurrent = false
        try await queue.change { [self] settings in
            let tasks = Self.all(in: settings)
            isCurrent = tasks.first?.handle == handle && tasks.first?.status == .running
            return isCurrent ? try Self.storing([self] + tasks.dropFirst()) : nil
        }
        return isCurrent
    }

    private static func storing(_ tasks: [MoveTask]) throws -> Queue.OptionChanges {
        Queue.OptionChanges(labels: [label: String(bytes: try JSONEncoder().encode(tasks))])
    }
}
