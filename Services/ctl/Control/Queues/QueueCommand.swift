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
            Enqueue.self, Work.self, Status.self, Peek.self, Consume.self, Settle.self, Take.self, Hide.self,
            Remove.self, Purge.self, Dead.self, Revive.self, Drop.self, Limits.self, Options.self,
        ])

    struct Settle: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Acknowledges and permanently deletes messages that no worker holds.")

        @Argument(help: "The message IDs.") var ids: [UInt64]
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.change(
                ids, by: Queue.Command.settle,
                "some of these messages were not found or are held by a worker; any others were settled", context)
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
            let answer = try await global.withQueue(context) { try await $0.query(.status) }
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

extension QueueCommand {
    /// Checks a number of seconds from the command line.
    static func check(seconds: Double?, of option: String) throws {
        guard let seconds, !(0...315_360_000).contains(seconds) else { return }
        throw ValidationError("\(option) \(seconds): must be 0 to 315360000 seconds (ten years)")
    }
}

extension GlobalOptions {
    /// Connects a client, and runs `body` with the selected queue.
    func withQueue<Result>(
        _ context: ControlContext, _ configure: (inout ClientConfiguration) -> Void = { _ in },
        _ body: (ClusterClient<Queue>) async throws -> Result
    ) async throws -> Result {
        try await withClient(context, configure) { try await body(try await cluster($0, "queue", of: Queue.self)) }
    }

    var emptyQueue: ControlFailure {
        ControlFailure(
            ControlFailure.refused, "the queue \(cluster) had no message before the timeout", code: .queueEmpty)
    }

    /// Sends the queue a command that acts on the messages with the given IDs.
    ///
    /// - Parameter complaint: the error message if the command did not apply to all of the messages.
    fileprivate func change(
        _ ids: [UInt64], by command: ([UInt64]) -> Queue.Command, _ complaint: String, _ context: ControlContext
    ) async throws {
        let reply = try await withQueue(context) { try await $0.process(command(ids)).reply }
        guard case .done(let count) = reply, count == Set(ids).count else {
            throw ControlFailure(ControlFailure.refused, complaint, code: .notFound)
        }
    }
}

extension ControlContext {
    /// Prints a message: its ID or the given columns, and its raw body. On a terminal, the body is escaped, as in the
    /// output of `flotilla list`.
    func show(_ delivery: Queue.Delivery, as format: OutputFormat, columns: [String]? = nil) throws {
        if format == .json { return try json(DeliveryView(delivery)) }
        var text = Array(((columns ?? ["\(delivery.id)"]).joined(separator: "\t") + "\t").utf8)
        let body = Array(delivery.body.readableBytesView)
        if output.isTerminal { EscapedText.append(body, to: &text) } else { text += body }
        output.write(text + [UInt8(ascii: "\n")])
    }
}

extension LeaderTime {
    var text: String { TimestampFormat.text(Int64(clamping: nanosecondsSince1970)) }
}

/// The JSON form of a queue message. A body that is not UTF-8 is written to `message_base64`.
struct DeliveryView: Encodable {
    var id: UInt64
    var deliveries: UInt32
    var message: String?
    var message_base64: String?
    var group: String?
    var attributes: [String: String]?
    var enqueued_at: String?
    var first_delivered_at: String?
    var due_at: String?
    var session: UInt64?

    init(_ delivery: Queue.Delivery) {
        (id, deliveries, group, session) = (delivery.id, delivery.count, delivery.group, delivery.holder?.rawValue)
        (message, message_base64) = ItemView.text(Array(delivery.body.readableBytesView))
        attributes = delivery.attributes.isEmpty ? nil : delivery.attributes
        (enqueued_at, first_delivered_at) = (delivery.enqueuedAt?.text, delivery.firstDeliveredAt?.text)
        due_at = delivery.dueAt?.text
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
