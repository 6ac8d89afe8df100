import ArgumentParser
import Flotilla
import FlotillaCommandLine
import FlotillaText

extension QueueCommand {
    struct Enqueue: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Adds a message, or one message for each line of a file, and prints the IDs.",
            discussion: """
                With --lines, the lines of a pipe are added as they arrive, and blank lines are skipped. A pipe's last \
                line needs a line end, because it may be cut off otherwise. If the command fails after it has added some \
                lines, it says which, and exits with status 3.
                """)

        @Argument(help: "The message; - reads standard input.") var message: String?
        @Option(help: ArgumentHelp("A file whose whole content is the message.", valueName: "path")) var file: String?
        @Option(help: ArgumentHelp("A file with one message on each line; - reads standard input.", valueName: "path"))
        var lines: String?
        @Option(help: "With --lines, the encoding of a file without a byte order mark (default: UTF-8), or binary.")
        var encoding: TextEncoding?
        @Option(help: "A deduplication key. The message is not added if a recent message had the same key.")
        var key: String?
        @Option(help: ArgumentHelp("How long to delay delivery of the message.", valueName: "seconds"))
        var delay: Double?
        @Option(help: "The message's group. A group's messages are processed in order, one at a time.")
        var group: String?
        @Option(
            help: ArgumentHelp("A value that is delivered with the message; may be repeated.", valueName: "name=value"))
        var attribute: [String] = []
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            try QueueCommand.check(seconds: delay, of: "--delay")
            guard [message, file, lines].count(where: { $0 != nil }) == 1 else {
                throw ValidationError("Give exactly one of a message, - for standard input, --file and --lines.")
            }
            guard lines == nil || key == nil else {
                throw ValidationError("--key can't be used with --lines, because all lines but one would be duplicates")
            }
            guard lines != nil || encoding == nil else { throw ValidationError("--encoding applies only to --lines") }
            let template = try template()
            do { _ = try Queue.Command(adding: [template]) } catch { throw ValidationError(error.message) }
        }

        /// Returns a message with the options of the command line and an empty body.
        private func template() throws -> Queue.Submission {
            Queue.Submission(
                ByteBuffer(), key: key.map { ByteBuffer(string: $0) }, group: group,
                attributes: try QueueCommand.pairs(attribute, of: "--attribute"),
                delayMilliseconds: UInt64(((delay ?? 0) * 1_000).rounded(.up)))
        }

        func execute(_ context: ControlContext) async throws {
            var submission = try template()
            if let lines {
                return try await global.withQueue(context) { queue in
                    try await LineEnqueuer(template: submission) { try await add($0, to: queue, context) }
                        .run(on: lines, encoding: encoding, context)
                }
            }
            if key == "" { context.note("--key is empty, so the message is not deduplicated") }
            if let message { submission.body = try await InputFile.value(message, context) }
            if let file { submission.body = try await InputFile.value(in: file, context) }
            try await global.withQueue(context) { try await add([submission], to: $0, context) }
        }

        private func add(
            _ messages: [Queue.Submission], to queue: ClusterClient<Queue>, _ context: ControlContext
        ) async throws {
            let command = try messages.count == 1 ? Queue.Command(adding: messages[0]) : Queue.Command(adding: messages)
            let results: [Queue.Added]
            switch try await queue.process(command).reply {
            case .enqueued(let id, let isNew): results = [Queue.Added(id: id, isNew: isNew)]
            case .added(let added): results = added
            default: throw ControlFailure(ControlFailure.refused, "the queue \(queue.name) is full", code: .queueFull)
            }
            if global.output == .json {
                for result in results { try context.json(EnqueuedView(id: result.id, is_new: result.isNew)) }
            } else {
                context.output.line(results.map { "\($0.id)" }.joined(separator: "\n"))
                if results.contains(where: { !$0.isNew }) {
                    context.errors.line("not added: a message with this key was already enqueued")
                }
            }
        }
    }

    /// Parses arguments of the form `name=value`.
    static func pairs(_ arguments: [String], of option: String) throws -> [String: String] {
        var pairs: [String: String] = [:]
        for argument in arguments {
            guard let sign = argument.utf8.firstIndex(of: UInt8(ascii: "=")), sign != argument.startIndex else {
                throw ValidationError("\(option) '\(argument.shortened)' must have the form name=value")
            }
            let name = String(decoding: argument.utf8[..<sign], as: UTF8.self)
            let value = String(decoding: argument.utf8[sign...].dropFirst(), as: UTF8.self)
            guard pairs.updateValue(value, forKey: name) ?? value == value else {
                throw ValidationError("\(option) gives '\(name.shortened)' two values")
            }
        }
        return pairs
    }
}

/// The JSON output of `queue enqueue`.
private struct EnqueuedView: Encodable {
    var id: UInt64
    var is_new: Bool
}
