import ArgumentParser
import Flotilla
import FlotillaCommandLine

/// The subcommands for messages that are not settled yet: `peek` and `purge`.
extension QueueCommand {
    struct Peek: ControlCommand {
        enum Selection: String, EnumerableFlag {
            case delayed, held

            static func help(for selection: Selection) -> ArgumentHelp? {
                switch selection {
                case .delayed: "Print the messages in a delay or a backoff, with the time at which it ends."
                case .held: "Print the messages that workers have, with the worker's session or the end of the take."
                }
            }
        }

        static let configuration = CommandConfiguration(
            abstract: "Prints messages without consuming them.",
            discussion: """
                By default, each line has the ID of a ready message, a TAB and the message. With --delayed or --held, \
                there is another column before the message. For messages that contain line breaks, use --output json. \
                Peeking does not count as a delivery.
                """)

        @Option(help: "The maximum number of messages to print.") var count: UInt32 = 1_000
        @Flag var selection: Selection?
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.printMessages(count, context) { after, limit in
                switch selection {
                case nil: .ready(after: after, limit: limit)
                case .delayed: .delayed(after: after, limit: limit)
                case .held: .held(after: after, limit: limit)
                }
            }
        }
    }

    struct Purge: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Permanently deletes the ready messages, or the messages in other states.",
            discussion: """
                The queue also forgets the deduplication keys of these messages. Without --yes, the command only prints \
                how many messages it would delete. A worker that already has a deleted message may still process it.
                """)

        @Flag(help: "Delete the messages, instead of only counting them.") var yes = false
        @Flag(help: "Select the ready messages. This is the default.") var ready = false
        @Flag(help: "Select the messages in a delay or a backoff.") var delayed = false
        @Flag(help: "Select the messages that workers have.") var held = false
        @Flag(help: "Select the dead letters.") var dead = false
        @Flag(help: "Select the messages in all of these states.") var all = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let kinds: [(state: Queue.States, name: String, count: KeyPath<Queue.Status, Int>, isSelected: Bool)] = [
                (.ready, "ready", \.ready, all || ready || !(delayed || held || dead)),
                (.delayed, "delayed", \.delayed, all || delayed), (.held, "held", \.held, all || held),
                (.dead, "dead", \.dead, all || dead),
            ]
            let selected = kinds.filter(\.isSelected)
            let (count, status) = try await global.withQueue(context) { queue in
                guard case .status(let status) = try await queue.query(.status) else {
                    throw FlotillaError(.internalError, "unexpected result from the queue")
                }
                guard yes else { return (selected.reduce(0) { $0 + status[keyPath: $1.count] }, status) }
                return (try await queue.purge(Queue.States(selected.map(\.state))), status)
            }
            for kind in kinds where !kind.isSelected && status[keyPath: kind.count] > 0 {
                let messages = status[keyPath: kind.count].counted("\(kind.name) message")
                context.note("the queue also has \(messages), which --\(kind.name) or --all selects")
            }
            if global.output == .json { return try context.json([yes ? "removed" : "waiting": count]) }
            let (messages, name) = (count.counted("message"), global.cluster)
            context.output.line(
                yes ? "removed \(messages) from \(name)" : "\(messages) in \(name); add --yes to remove them")
        }
    }
}

extension GlobalOptions {
    /// Prints up to `count` messages of a queue, fetching them page by page.
    ///
    /// - Parameter query: builds the query for one page, from the last message ID already printed and the maximum
    ///   number of messages.
    func printMessages(
        _ count: UInt32, _ context: ControlContext, _ query: (UInt64, UInt32) -> Queue.Query
    ) async throws {
        try await withQueue(context) { queue in
            var (last, left) = (UInt64(0), Int(count))
            // Request one extra message, to detect whether the list is truncated.
            while case .messages(let messages) = try await queue.query(query(last, UInt32(clamping: left + 1))),
                let end = messages.last
            {
                for message in messages.prefix(left) {
                    let state = message.dueAt?.text ?? message.holder.map { "session \($0.rawValue)" }
                    try context.show(message, as: output, columns: state.map { ["\(message.id)", $0] })
                }
                try context.output.check()
                guard messages.count <= left else {
                    return context.errors.line(
                        "the list is limited to \(count); increase --count to print more messages")
                }
                last = end.id
                left -= messages.count
            }
        }
    }
}
