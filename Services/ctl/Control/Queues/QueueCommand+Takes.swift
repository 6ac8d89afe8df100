import ArgumentParser
import Flotilla
import FlotillaCommandLine

/// The subcommands for messages that are hidden for a limited time: `take`, `hide` and `remove`.
extension QueueCommand {
    /// A message's ID, optionally followed by a colon and the count of one delivery.
    struct ReceiptArgument: ExpressibleByArgument {
        let removal: Queue.Removal

        init?(argument: String) {
            let parts = argument.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            let count = parts.count == 2 ? UInt32(parts[1]) : nil
            guard let id = UInt64(parts[0]), parts.count == 1 || count != nil else { return nil }
            removal = Queue.Removal(id: id, count: count)
        }

        static func check(_ receipts: [Self]) throws {
            guard receipts.count > Queue.Settings.batchMax else { return }
            throw ValidationError("There are \(receipts.count) messages, and the limit is \(Queue.Settings.batchMax).")
        }
    }

    struct Take: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Receives ready messages, and hides them from other workers for a limited time.",
            discussion: """
                Each line has a receipt of the form ID:DELIVERIES, a TAB and the message. For messages that contain \
                line breaks, use --output json. Pass the receipt to 'queue remove' when the work is done. Otherwise the \
                message is delivered again, until it becomes a dead letter. The exit status is 1 if there is no message.
                """)

        @Option(help: "The maximum number of messages, up to 256.") var count: Int = 1
        @Option(
            name: .customLong("for"), help: ArgumentHelp("How long the messages stay hidden.", valueName: "seconds"))
        var time: Double = 30
        @Option(help: ArgumentHelp("How long to wait while no message is ready.", valueName: "seconds"))
        var wait: Double = 0
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            guard (1...Queue.Settings.batchMax).contains(count) else {
                throw ValidationError("--count \(count): must be 1 to \(Queue.Settings.batchMax)")
            }
            try QueueCommand.check(seconds: time, of: "--for")
            try QueueCommand.check(seconds: wait, of: "--wait")
        }

        func execute(_ context: ControlContext) async throws {
            let messages = try await global.withQueue(context) {
                try await $0.take(count, for: .seconds(time), waiting: .seconds(wait))
            }
            guard !messages.isEmpty else {
                throw ControlFailure(
                    ControlFailure.refused,
                    "the queue \(global.cluster) has no message that is ready and not waiting for its group",
                    code: .queueEmpty)
            }
            for message in messages {
                try context.show(message.delivery, as: global.output, columns: ["\(message.id):\(message.deliveries)"])
            }
        }
    }

    struct Hide: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Changes for how long taken messages stay hidden.")

        @Argument(help: "The receipts that 'queue take' has printed.") var receipts: [ReceiptArgument]
        @Option(
            name: .customLong("for"),
            help: ArgumentHelp("The time from now on; 0 returns the messages to the queue.", valueName: "seconds"))
        var time: Double
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            try ReceiptArgument.check(receipts)
            try QueueCommand.check(seconds: time, of: "--for")
            guard receipts.allSatisfy({ $0.removal.count != nil }) else {
                throw ValidationError("A receipt has the form ID:DELIVERIES, such as 17:1.")
            }
        }

        func execute(_ context: ControlContext) async throws {
            let hidings = receipts.map {
                Queue.Hiding(
                    Queue.Receipt(id: $0.removal.id, count: $0.removal.count ?? 0),
                    milliseconds: Queue.milliseconds(of: .seconds(time)))
            }
            try await global.apply(.hide(hidings), to: receipts, context)
        }
    }

    struct Remove: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Permanently deletes taken messages.",
            discussion: """
                A receipt deletes its message only while that delivery is hidden. An ID alone deletes the message in \
                any state.
                """)

        @Argument(help: "Receipts that 'queue take' has printed, or message IDs.") var receipts: [ReceiptArgument]
        @OptionGroup var global: GlobalOptions

        func validate() throws { try ReceiptArgument.check(receipts) }

        func execute(_ context: ControlContext) async throws {
            try await global.apply(.remove(receipts.map(\.removal)), to: receipts, context)
        }
    }
}

extension GlobalOptions {
    /// Sends a command whose reply has an outcome for each message, and throws unless it has changed all of them.
    fileprivate func apply(
        _ command: Queue.Command, to receipts: [QueueCommand.ReceiptArgument], _ context: ControlContext
    ) async throws {
        let reply = try await withQueue(context) { try await $0.process(command).reply }
        guard case .outcomes(let outcomes) = reply else {
            throw FlotillaError(.internalError, "unexpected reply from the queue")
        }
        let complaints = zip(receipts, outcomes).filter { $1 != .done }.map { receipt, outcome in
            "message \(receipt.removal.id) \(outcome == .gone ? "does not exist" : "is no longer hidden for this receipt")"
        }
        guard !complaints.isEmpty else { return }
        throw ControlFailure(
            ControlFailure.refused,
            complaints.joined(separator: "; ") + (complaints.count < outcomes.count ? "; the others were changed" : ""),
            code: outcomes.contains(.outdated) ? .conflict : .notFound)
    }
}
