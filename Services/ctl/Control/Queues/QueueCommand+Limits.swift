import ArgumentParser
import Flotilla
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

extension QueueCommand {
    struct Limits: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Prints the limits of a queue, or changes them while it runs.",
            discussion: """
                Limits that you do not specify are unchanged. Existing messages are kept even if they exceed a new \
                limit.
                """)

        @Option(help: "The number of deliveries after which a message becomes a dead letter.") var deliveriesMax: Int?
        @Option(help: "The maximum number of messages.") var messagesMax: Int?
        @Option(help: "The maximum total size of all messages in bytes.") var bytesMax: Int?
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            for (name, limit) in [
                ("deliveries-max", deliveriesMax), ("messages-max", messagesMax), ("bytes-max", bytesMax),
            ] {
                if let limit, limit < 1 { throw ValidationError("--\(name) \(limit): must be above 0") }
            }
        }

        func execute(_ context: ControlContext) async throws {
            let limits = try await global.withClient(context) { client in
                let queue = try await global.cluster(client, "queue", of: Queue.self)
                if deliveriesMax != nil || messagesMax != nil || bytesMax != nil {
                    try await queue.changeLimits(
                        deliveriesMax: deliveriesMax, messagesMax: messagesMax, bytesMax: bytesMax)
                }
                return try await queue.limits()
            }
            if global.output == .json { return try context.json(QueueLimitsView(limits)) }
            context.output.line("deliveries-max\t\(limits.deliveriesMax)")
            context.output.line("messages-max\t\(limits.messagesMax)")
            context.output.line("bytes-max\t\(limits.bytesMax)")
        }
    }
}

/// The JSON output of `queue limits`.
struct QueueLimitsView: Encodable {
    var deliveries_max: UInt32
    var messages_max: Int
    var bytes_max: Int

    init(_ limits: Queue.Settings) {
        (deliveries_max, messages_max, bytes_max) = (limits.deliveriesMax, limits.messagesMax, limits.bytesMax)
    }
}
