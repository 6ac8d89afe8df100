import ArgumentParser
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import NIOCore

struct ListCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "Prints keys and values in key order, one TAB-separated pair per line.",
        discussion: """
            Keys are read in pages. For a tree, the pages form one consistent snapshot; for a kv cluster, only each \
            individual page is consistent. On a terminal, unprintable characters are escaped, such as \\n for a \
            newline. Otherwise, keys and values are printed unchanged. To save them to a file, use 'export'.
            """)

    @Option(help: "List only keys with this prefix.") var prefix = ""
    @Option(help: ArgumentHelp("The maximum number of keys to list (default: all).", valueName: "count"))
    var limit: Int?
    @Flag(help: "Escape unprintable characters even if the output is not a terminal.") var escape = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if let limit, limit < 1 { throw ValidationError("--limit \(limit): must be at least 1") }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context) { client in
            let cluster = try await global.keyStore(client)
            var isFirst = true
            if global.output == .json { context.output.write([UInt8(ascii: "[")]) }
            try await cluster.forEachPage(prefix: prefix, limit: limit, includesExpiring: { _ in true }) { items in
                context.output.write(try text(items, isFirst: isFirst, context))
                try context.output.check()
                isFirst = isFirst && items.isEmpty
            }
            if global.output == .json { context.output.line("]") }
        }
    }

    private func text(_ items: [KeyValue.Item], isFirst: Bool, _ context: ControlContext) throws -> [UInt8] {
        let escapes = escape || context.output.isTerminal
        var bytes: [UInt8] = []
        for (position, item) in items.enumerated() {
            if global.output == .json {
                if !isFirst || position > 0 { bytes.append(UInt8(ascii: ",")) }
                bytes.append(UInt8(ascii: "\n"))
                bytes += try JSON.encode(ItemView(item))
            } else if escapes {
                EscapedText.append(item.key.bytes, to: &bytes)
                bytes.append(UInt8(ascii: "\t"))
                EscapedText.append(Array(item.value.readableBytesView), to: &bytes)
                bytes.append(UInt8(ascii: "\n"))
            } else {
                bytes += item.key.bytes + [UInt8(ascii: "\t")] + item.value.readableBytesView + [UInt8(ascii: "\n")]
            }
        }
        return bytes
    }
}
