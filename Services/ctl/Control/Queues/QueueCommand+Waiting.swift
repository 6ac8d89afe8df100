import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

/// The subcommands for messages that are waiting for a consumer: `peek` and `purge`.
extension QueueCommand {
    struct Peek: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Prints waiting messages without consuming them.",
            discussion: "Each line has a message ID, a TAB and the message. Peeking does not count as a delivery.")

        @Option(help: "The maximum number of messages to print.") var count: UInt32 = 1_000
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.printMessages(count, context) { .ready(after: $0, limit: $1) }
        }
    }

    struct Purge: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Permanently deletes all waiting messages.",
            discussion: """
                Messages held by consumers, delayed messages and dead letters are kept. Without --yes, the command \
                only prints the number of waiting messages.
                """)

        @Flag(help: "Delete the messages, instead of only counting them.") var yes = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let (count, name) = try await global.withClient(context) { client in
                let queue = try await global.cluster(client, "queue", of: Queue.self)
                guard yes else {
                    guard case .status(let status) = try await queue.query(.status) else { return (0, queue.name) }
                    return (status.ready, queue.name)
                }
                return (try await purge(queue), queue.name)
            }
            if global.output == .json { return try context.json([yes ? "removed" : "waiting": count]) }
            let messages = count.counted("message")
            context.output.line(
                yes ? "removed \(messages) from \(name)" : "\(messages) in \(name); add --yes to remove all that wait")
        }

        /// Deletes waiting messages, oldest first, and returns their number. Deletes only as many as were waiting at
        /// the start, so it terminates even while producers add more.
        private func purge(_ queue: ClusterClient<Queue>) async throws -> Int {
            var (last, removed) = (UInt64(0), 0)
            guard case .status(let status) = try await queue.query(.status) else { return 0 }
            while removed < status.ready,
                case .messages(let messages) = try await queue.query(.ready(after: last, limit: .max)),
                let end = messages.last
            {
                let reply = try await queue.process(.settle(messages.prefix(status.ready - removed).map(\.id))).reply
                if case .done(let count) = reply { removed += count }
                last = end.id
            }
            return removed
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
        try await withClient(context) { client in
            let queue = try await cluster(client, "queue", of: Queue.self)
            var (last, left) = (UInt64(0), Int(count))
            // Request one extra message, to detect whether the list is truncated.
            while case .messages(let messages) = try await queue.query(query(last, UInt32(clamping: left + 1))),
                let end = messages.last
            {
                for message in messages.prefix(left) { try context.show(message, as: output) }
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
