import ArgumentParser
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import NIOCore

struct ListCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "Prints keys and values in the order of the keys, key TAB value a line.",
        discussion: """
            Pages are read one by one; each is consistent, all together are a snapshot only of a tree. \
            On a terminal, a backslash stands \
            before what can't be seen there, as \\n for a line end; elsewhere keys and values are printed as they are. To \
            keep them in a file, use export.
            """)

    @Option(help: "Only keys that begin with this.") var prefix = ""
    @Option(help: ArgumentHelp("Only so many keys, the first ones; all by default.", valueName: "count"))
    var limit: Int?
    @Flag(help: "Write keys and values as on a terminal.") var escape = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if let limit, limit < 1 { throw ValidationError("--limit \(limit): a number from 1 on is needed") }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context) { client in
            let cluster = try await global.keyStore(client)
            var isFirst = true
            if global.output == .json { context.output.write([UInt8(ascii: "[")]) }
            try await cluster.forEachPage(prefix: prefix, limit: limit) { items in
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
