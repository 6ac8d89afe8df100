import ArgumentParser
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import NIOCore

extension FileFormat: ExpressibleByArgument {
    package init?(argument: String) { self.init(word: argument) }
}

struct ExportCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "export",
        abstract: "Writes keys and values into a file, which import takes back byte for byte.",
        discussion: """
            CSV is for spreadsheets, JSON Lines for other programs. Pages are read one by one; each is consistent, all \
            together are a snapshot only of a tree. The file gets its name when all of it is there.
            """)

    @Argument(help: ArgumentHelp("The file; - for standard output.", valueName: "file")) var file: String
    @Option(help: ArgumentHelp("tsv, csv or jsonl; by default what the file's name ends with, else tsv."))
    var format: FileFormat?
    @Option(help: "Only keys that begin with this.") var prefix = ""
    @Flag(help: "Leave out keys with a lifetime, which an import would make permanent.") var permanentOnly = false
    @Flag(help: "Replace the file if there is one.") var overwrite = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if format != nil { return }
        let name = file.lowercased()
        guard !name.hasSuffix(".json") else {
            throw ValidationError("a .json file holds one value; end the name with .jsonl, or say --format jsonl")
        }
        if let ending = Self.otherEndings.first(where: { name.hasSuffix($0) }) {
            throw ValidationError("export writes no \(ending) file; end the name with .csv, .tsv or .jsonl")
        }
    }

    /// The file extensions of workbooks and compressed files.
    private static let otherEndings = [".xlsx", ".xls", ".ods", ".gz", ".zip", ".zst", ".xz", ".bz2"]

    private struct View: Encodable {
        var records: Int
        var file: String
    }

    func execute(_ context: ControlContext) async throws {
        let writer = RecordWriter(format ?? FileFormat(fileName: file) ?? .tsv)
        let target = try OutputFile(file, replaces: overwrite, context)
        let count: Int
        do {
            try target.write(writer.head)
            count = try await global.withClient(context) { client in
                let cluster = try await global.keyStore(client, permanentOnly: permanentOnly)
                var count = 0
                var progress = Progress(context.errors)
                defer { progress.clear() }
                let mortal = try await cluster.forEachPage(prefix: prefix, limit: nil) { items in
                    var text: [UInt8] = []
                    for item in items {
                        writer.append(key: item.key.bytes, value: Array(item.value.readableBytesView), to: &text)
                    }
                    try target.write(text)
                    count += items.count
                    // Among records that are printed to a terminal, the progress line would look like a record.
                    if file != "-" || !context.output.isTerminal { progress.show("\(count) records") }
                }
                let fate = permanentOnly ? "and are left out" : "which the file does not keep; see --permanent-only"
                if mortal > 0 { context.note("\(mortal) keys have a lifetime, \(fate)") }
                return count
            }
            try target.finish()
        } catch {
            target.discard()
            throw error
        }
        if file == "-" { return }
        switch global.output {
        case .json: try context.json(View(records: count, file: file))
        case .text: context.output.line("\(count) records in \(file)")
        }
    }
}
