import ArgumentParser
import Flotilla
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import FlotillaWire

extension QueueCommand {
    struct Limits: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Prints the limits of a queue, or changes them while it runs.",
            discussion: """
                Limits that you do not specify are unchanged. Existing messages are kept even if they exceed a new \
                limit.
                """)

        @Option(help: "The number of deliveries after which a message becomes a dead letter, or 'unlimited'.")
        var deliveriesMax: DeliveryLimit?
        @Option(help: "The maximum number of messages.") var messagesMax: Int?
        @Option(help: "The maximum total size of all messages in bytes.") var bytesMax: Int?
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            for (name, limit) in [
                ("messages-max", messagesMax), ("bytes-max", bytesMax),
            ] {
                if let limit, limit < 1 { throw ValidationError("--\(name) \(limit): must be above 0") }
            }
        }

        func execute(_ context: ControlContext) async throws {
            let limits = try await global.withQueue(context) { queue in
                if deliveriesMax != nil || messagesMax != nil || bytesMax != nil {
                    try await queue.changeLimits(
                        deliveriesMax: deliveriesMax.map { Int($0.count) }, messagesMax: messagesMax, bytesMax: bytesMax
                    )
                }
                return try await queue.limits()
            }
            if global.output == .json { return try context.json(QueueLimitsView(limits)) }
            context.output.line(
                "deliveries-max\t\(limits.deliveriesMax == .max ? "unlimited" : "\(limits.deliveriesMax)")")
            context.output.line("messages-max\t\(limits.messagesMax)")
            context.output.line("bytes-max\t\(limits.bytesMax)")
        }
    }

    struct DeliveryLimit: ExpressibleByArgument {
        let count: UInt32

        init?(argument: String) {
            guard let count = argument == "unlimited" ? .max : UInt32(argument), count > 0 else { return nil }
            self.count = count
        }
    }

    struct Options: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Prints or changes a queue's maximum age of messages, deduplication window and labels.")

        @Option(
            help: ArgumentHelp(
                "The age at which a message is deleted, even if it is unprocessed or a dead letter; 0 for no limit.",
                valueName: "seconds"))
        var maxAge: Double?
        @Option(
            help: ArgumentHelp(
                "How long deduplication keys are remembered; 0 for the last 16,384 keys.", valueName: "seconds"))
        var deduplicationWindow: Double?
        @Option(
            help: ArgumentHelp("A text to store with the queue; may be repeated.", valueName: "name=value"))
        var label: [String] = []
        @Option(
            help: ArgumentHelp("A label to remove; may be repeated.", valueName: "name"))
        var removeLabel: [String] = []
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            try QueueCommand.check(seconds: maxAge, of: "--max-age")
            try QueueCommand.check(seconds: deduplicationWindow, of: "--deduplication-window")
            _ = try changedLabels()
        }

        private func changedLabels() throws -> [String: String?] {
            var changes: [String: String?] = try QueueCommand.pairs(label, of: "--label")
            for name in Set(removeLabel) where changes.updateValue(nil, forKey: name) != nil {
                throw ValidationError("The label '\(name.shortened)' is both set and removed.")
            }
            return changes
        }

        func execute(_ context: ControlContext) async throws {
            let labels = try changedLabels()
            let options = try await global.withQueue(context) { queue in
                if maxAge != nil || deduplicationWindow != nil || !labels.isEmpty {
                    try await queue.changeOptions(
                        maximumAge: maxAge.map { .seconds($0) },
                        deduplicationWindow: deduplicationWindow.map { .seconds($0) }, labels: labels)
                }
                return QueueOptionsView(try await queue.options())
            }
            if global.output == .json { return try context.json(options) }
            func text(_ seconds: Double) -> String { Int(exactly: seconds).map { "\($0)" } ?? "\(seconds)" }
            context.output.line("max-age\t\(text(options.max_age_seconds))")
            context.output.line("deduplication-window\t\(text(options.deduplication_window_seconds))")
            for (name, value) in options.labels.sorted(by: { $0.key < $1.key }) {
                context.output.line("label\t\(VisibleText.line("\(name)=\(value)"))")
            }
        }
    }
}

/// The JSON output of `queue options`.
private struct QueueOptionsView: Encodable {
    var max_age_seconds: Double
    var deduplication_window_seconds: Double
    var labels: [String: String]

    init(_ options: Queue.Options) {
        max_age_seconds = Double(options.maximumAgeMilliseconds) / 1_000
        deduplication_window_seconds = Double(options.deduplicationMilliseconds) / 1_000
        labels = options.labels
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
