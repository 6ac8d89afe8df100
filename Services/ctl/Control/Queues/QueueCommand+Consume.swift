import ArgumentParser
import Flotilla
import FlotillaCommandLine
import Foundation
import Synchronization

extension QueueCommand {
    struct Consume: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Waits for messages, and prints the ID and body of each, separated by a TAB.",
            discussion: """
                The command stops after --count messages, or when no further message arrives within --timeout. Without \
                --settle, the messages stay ready for workers, and printing them does not count as a delivery. To \
                process messages, use 'queue work'.
                """)

        @Option(help: "The number of messages to print.") var count: Int = 1
        @Flag(
            help:
                "Acknowledge each message after printing it, which deletes the message even if nobody reads the output."
        ) var settle = false
        @OptionGroup var global: GlobalOptions

        private static let pollingInterval = Duration.milliseconds(100)

        func validate() throws {
            guard (1...4_096).contains(count) else { throw ValidationError("--count \(count): must be 1 to 4096") }
        }

        func execute(_ context: ControlContext) async throws {
            let printed = try await global.withQueue(context) { queue in
                try await settle ? receive(from: queue, context) : look(at: queue, context)
            }
            if printed == 0 { throw global.emptyQueue }
        }

        /// Prints ready messages without receiving them, and returns their number.
        private func look(at queue: ClusterClient<Queue>, _ context: ControlContext) async throws -> Int {
            var (printed, last, end) = (0, UInt64(0), ContinuousClock.now + global.duration)
            while printed < count,
                case .messages(let page) = try await queue.query(.ready(after: last, limit: UInt32(count - printed)))
            {
                for message in page { try context.show(message, as: global.output) }
                try context.output.check()
                if let newest = page.last {
                    (printed, last, end) = (printed + page.count, newest.id, .now + global.duration)
                } else {
                    guard ContinuousClock.now < end else { break }
                    try await Task.sleep(for: Self.pollingInterval)
                }
            }
            return printed
        }

        /// Receives, prints and settles messages, and returns their number.
        private func receive(from queue: ClusterClient<Queue>, _ context: ControlContext) async throws -> Int {
            let signals = try CaughtSignal.all(exitCode: ControlFailure.refused)
            // The queue holds the messages of a killed process for this long.
            try queue.choose(lease: .seconds(10))
            let consumer = try await queue.consume(prefetch: UInt32(count))
            let interruption = Task {
                for await signal in signals {
                    // Exit here, because the command may be blocked by its output. If leaving the queue fails, the
                    // session's lease ends soon.
                    try? await consumer.stop()
                    Foundation.exit(128 + signal.number)
                }
            }
            defer { interruption.cancel() }
            let batches = SettlementBatches()
            let failure = FirstFailure()
            async let settling: Void = batches.forEach { ids in
                do { try await consumer.settle(ids) } catch { failure.record(error) }
            }
            var printed = 0
            do {
                while printed < count, failure.error == nil, let delivery = try await next(of: consumer) {
                    try context.show(delivery, as: global.output)
                    // Stop before settling if the message could not be printed, so that the message is not lost.
                    try context.output.check()
                    printed += 1
                    batches.add(delivery.id)
                }
            } catch { failure.record(error) }
            batches.finish()
            await settling
            // Leaving returns the prefetched messages. If that fails after a timeout, the queue may not be empty but
            // unreachable.
            do { try await consumer.stop() } catch { if printed < count { failure.record(error) } }
            if let error = failure.error { throw error }
            return printed
        }

        /// Returns the next message, or `nil` if none arrives within the timeout.
        private func next(of consumer: QueueConsumer) async throws -> Queue.Delivery? {
            if let delivery = consumer.nextIfPresent() { return delivery }
            return try await withThrowingTaskGroup(of: Queue.Delivery?.self) { group in
                group.addTask { try await consumer.first { _ in true } }
                group.addTask {
                    // The sleep throws only if a message has arrived first.
                    try? await Task.sleep(for: global.duration)
                    return nil
                }
                let first = try await group.next() ?? nil
                group.cancelAll()
                if let first { return first }
                return try await group.next() ?? nil
            }
        }
    }
}

/// The first error of several tasks.
private final class FirstFailure: Sendable {
    private let first = Mutex<(any Error)?>(nil)

    var error: (any Error)? { first.withLock { $0 } }

    func record(_ error: any Error) { first.withLock { $0 = $0 ?? error } }
}
