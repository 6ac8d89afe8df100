import ArgumentParser
import Flotilla
import FlotillaCommandLine
import FlotillaText
import NIOCore

struct WatchCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "watch", abstract: "Prints changes to a tree as they happen.",
        discussion: """
            Each line has the revision, the cause (put, deleted, expired or owner-gone), the path and the new value, \
            separated by TABs. Control characters are escaped. With --output json, each line is a JSON object. \
            --timeout applies only to starting the watch; after that, the command waits for the cluster indefinitely.
            """)

    @Argument(
        help: """
            The paths to watch (default: all keys). * matches any text within one path component, and ** matches any \
            number of components.
            """)
    var pattern: String?
    @Option(help: ArgumentHelp("Start after this revision (default: the newest).", valueName: "revision"))
    var after: Int64?
    @Flag(help: "First print the keys and values that exist at the starting revision.") var withItems = false
    @Option(help: "Exit after printing this many lines.") var count: Int?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count \(count): must be at least 1") }
        do { try pattern.map(TreePattern.init(encoded:))?.check() } catch { throw ValidationError(error.message) }
    }

    private struct View: Encodable {
        var revision: Int64
        var cause: String
        var old: ItemView?
        var new: ItemView?
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context) { client in
            let tree = try await global.cluster(client, Tree.registryName, of: Tree.self)
            let watch =
                if let pattern {
                    try await tree.watch(TreePattern(encoded: pattern), after: after, startingWithItems: withItems)
                } else {
                    try await tree.watch(from: "", to: nil, after: after, startingWithItems: withItems)
                }
            context.errors.line("watching after revision \(watch.revision)")
            for try await change in watch.prefix(count ?? .max) {
                try write(change, context)
                try context.output.check()
            }
        }
    }

    private func write(_ change: Tree.Change, _ context: ControlContext) throws {
        let cause = change.cause == .ownerGone ? "owner-gone" : "\(change.cause)"
        guard global.output == .text else {
            let items = [change.old, change.new].map { $0.map { ItemView(KeyValue.Item($0)) } }
            return try context.json(View(revision: change.revision, cause: cause, old: items[0], new: items[1]))
        }
        var line = Array("\(change.revision)\t\(cause)\t".utf8)
        EscapedText.append(change.key.bytes, to: &line)
        line.append(UInt8(ascii: "\t"))
        if let item = change.new { EscapedText.append(Array(item.value.readableBytesView), to: &line) }
        context.output.write(line + [UInt8(ascii: "\n")])
    }
}
