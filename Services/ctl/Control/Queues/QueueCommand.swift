import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaText
import FlotillaWire
import NIOCore

struct QueueCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "queue",
        abstract: "Sends, receives and manages messages in a queue. Select the queue's cluster with --cluster.",
        subcommands: [
            Enqueue.self, Consume.self, Peek.self, Settle.self, Purge.self, Dead.self, Revive.self, Drop.self,
            Status.self, Limits.self,
        ])

    struct Enqueue: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Adds a message and prints its ID.")

        @Argument(help: "The message; - reads standard input.") var message: String
        @Option(help: "A deduplication key. The message is not added if a recent message had the same key.")
        var key: String?
        @Option(help: ArgumentHelp("How long to delay delivery of the message.", valueName: "seconds"))
        var delay: Double?
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            guard let delay else { return }
            guard (0...Self.delayMax).contains(delay) else {
                throw ValidationError("--delay \(delay): must be 0 to 315360000 seconds (ten years)")
            }
        }

        private static let delayMax = 315_360_000.0

        func execute(_ context: ControlContext) async throws {
            let (body, key) = (try await InputFile.value(message, context), key.map { ByteBuffer(string: $0) })
            let reply = try await global.withClient(context) { client in
                let queue = try await global.cluster(client, "queue", of: Queue.self)
                guard let delay else { return try await queue.process(.enqueue(body, key: key)).reply }
                let milliseconds = UInt64((delay * 1_000).rounded(.up))
                return try await queue.process(.enqueueLater(body, key: key, milliseconds: milliseconds)).reply
            }
            guard case .enqueued(let id, let isNew) = reply else {
                throw ControlFailure(ControlFailure.refused, "the queue \(global.cluster) is full", code: .queueFull)
            }
            if global.output == .json {
                try context.json(EnqueuedView(id: id, isNew: isNew))
            } else {
                context.output.line("\(id)")
                if !isNew { context.errors.line("not added: a message with this key was already enqueued") }
            }
        }
    }

    struct Consume: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Receives messages, and prints the ID and body of each, separated by a TAB.",
            discussion: """
                The command waits for messages, up to --timeout. Messages that are not settled (acknowledged) return \
                to the queue when the command exits, and their delivery count does not increase. You can still \
                acknowledge such a message with 'queue settle' until another consumer receives it.
                """)

        @Option(help: "The number of messages to receive.") var count: Int = 1
        @Flag(help: "Acknowledge each message after printing it, which deletes the message.") var settle = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            guard (1...4_096).contains(count) else { throw ValidationError("--count \(count): must be 1 to 4096") }
        }

        func execute(_ context: ControlContext) async throws {
            let printed = try await global.withClient(context) { client in
                let queue = try await global.cluster(client, "queue", of: Queue.self)
                let consumer = try await queue.consume(prefetch: UInt32(count))
                do {
                    let printed = try await consume(consumer, context)
                    await leave(consumer)
                    return printed
                } catch {
                    await leave(consumer)
                    throw error
                }
            }
            if printed == 0 {
                throw ControlFailure(
                    ControlFailure.refused, "the queue \(global.cluster) had no message before the timeout",
                    code: .queueEmpty)
            }
        }

        /// Stops the consumer, and returns its unsettled messages to the queue without increasing their delivery
        /// counts. A failure is ignored, because it only means that the deliveries are counted.
        private func leave(_ consumer: QueueConsumer) async { try? await consumer.stopLooking() }

        /// Prints the messages that arrive before the timeout, and returns their number.
        private func consume(_ consumer: QueueConsumer, _ context: ControlContext) async throws -> Int {
            try await withThrowingTaskGroup(of: Int?.self) { group in
                group.addTask { try await print(consumer, context) }
                // This task implements the timeout.
                group.addTask {
                    try await Task.sleep(for: global.duration)
                    return nil
                }
                let first = try await group.next() ?? nil
                group.cancelAll()
                if let first { return first }
                return try await group.next().flatMap { $0 } ?? 0
            }
        }

        private func print(_ consumer: QueueConsumer, _ context: ControlContext) async throws -> Int {
            var printed = 0
            for try await delivery in consumer {
                try context.show(delivery, as: global.output)
                // Stop before settling if the message could not be printed, so that the message is not lost.
                try context.output.check()
                printed += 1
                if settle { try await consumer.settle([delivery.id]) }
                if printed == count { break }
            }
            return printed
        }
    }

    struct Settle: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Acknowledges and permanently deletes messages that no consumer holds.")

        @Argument(help: "The message IDs.") var ids: [UInt64]
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.change(
                ids, by: Queue.Command.settle,
                "some of these messages were not found or are held by a consumer; any others were settled", context)
        }
    }

    struct Dead: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Prints the ID and body of each dead letter, separated by a TAB.")

        @Option(help: "The maximum number of dead letters to print.") var count: UInt32 = 1_000
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.printMessages(count, context) { .dead(after: $0, limit: $1) }
        }
    }

    struct Revive: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Requeues dead letters and resets their delivery limit.")

        @Argument(help: "The IDs of the dead letters.") var ids: [UInt64]
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.change(
                ids, by: Queue.Command.revive,
                "some of these IDs are not dead letters; any others were revived", context
            )
        }
    }

    struct Drop: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Permanently deletes dead letters.")

        @Argument(help: "The IDs of the dead letters.") var ids: [UInt64]
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.change(
                ids, by: Queue.Command.drop, "some of these IDs are not dead letters; any others were deleted", context)
        }
    }

    struct Status: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Prints a queue's message, consumer and byte counts.")

        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let answer = try await global.withClient(context) { client in
                try await global.cluster(client, "queue", of: Queue.self).query(.status)
            }
            guard case .status(let status) = answer else { return }
            if global.output == .json { return try context.json(QueueStatusView(status)) }
            context.output.line("ready\t\(status.ready)")
            context.output.line("held\t\(status.held)")
            context.output.line("dead\t\(status.dead)")
            context.output.line("consumers\t\(status.consumers)")
            context.output.line("bytes\t\(status.bytes)")
            context.output.line("delayed\t\(status.delayed)")
        }
    }
}

extension GlobalOptions {
    /// Sends the queue a command that acts on the messages with the given IDs.
    ///
    /// - Parameter complaint: the error message if the command did not apply to all of the messages.
    fileprivate func change(
        _ ids: [UInt64], by command: ([UInt64]) -> Queue.Command, _ complaint: String, _ context: ControlContext
    ) async throws {
        let reply = try await withClient(context) { client in
            try await cluster(client, "queue", of: Queue.self).process(command(ids)).reply
        }
        guard case .done(let count) = reply, count == ids.count else {
            throw ControlFailure(ControlFailure.refused, complaint, code: .notFound)
        }
    }
}

extension ControlContext {
    /// Prints a message's ID and its raw body. On a terminal, the body is escaped, as in the output of `flotilla list`.
    func show(_ delivery: Queue.Delivery, as format: OutputFormat) throws {
        if format == .json { return try json(DeliveryView(delivery)) }
        var text = Array("\(delivery.id)\t".utf8)
        let body = Array(delivery.body.readableBytesView)
        if output.isTerminal { EscapedText.append(body, to: &text) } else { text += body }
        output.write(text + [UInt8(ascii: "\n")])
    }
}

/// The JSON output of `queue enqueue`.
struct EnqueuedView: Encodable {
    var id: UInt64
    var isNew: Bool

    enum CodingKeys: String, CodingKey {
        case id
        case isNew = "is_new"
    }
}

/// The JSON form of a queue message. A body that is not UTF-8 is written to `message_base64`.
struct DeliveryView: Encodable {
    var id: UInt64
    var deliveries: UInt32
    var message: String?
    var message_base64: String?

    init(_ delivery: Queue.Delivery) {
        id = delivery.id
        deliveries = delivery.count
        (message, message_base64) = ItemView.text(Array(delivery.body.readableBytesView))
    }
}

/// The JSON output of `queue status`.
struct QueueStatusView: Encodable {
    var ready: Int
    var held: Int
    var dead: Int
    var consumers: Int
    var bytes: Int
    var delayed: Int

    init(_ status: Queue.Status) {
        (ready, held, dead) = (status.ready, status.held, status.dead)
        (consumers, bytes, delayed) = (status.consumers, status.bytes, status.delayed)
    }
}
