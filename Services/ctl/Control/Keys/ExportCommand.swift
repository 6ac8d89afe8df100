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
        abstract: "Writes keys and values to a file that 'import' can restore byte for byte.",
        discussion: """
            Use CSV for spreadsheets and JSON Lines for other applications. Keys are read in pages. For a tree, the \
            pages form one consistent snapshot; for a kv cluster, only each individual page is consistent. The file \
            appears under its name only when the export is complete.
            """)

    @Argument(help: ArgumentHelp("The file; - for standard output.", valueName: "file")) var file: String
    @Option(help: ArgumentHelp("The file format: tsv, csv or jsonl (default: from the file extension, or tsv)."))
    var format: FileFormat?
    @Option(help: "Export only keys with this prefix.") var prefix = ""
    @Flag(help: "Skip keys with a lifetime, such as a TTL. An import would make those keys permanent.")
    var permanentOnly = false
    @Flag(help: "Replace the file if it exists.") var overwrite = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if format != nil { return }
        let name = file.lowercased()
        guard !name.hasSuffix(".json") else {
            throw ValidationError(
                "export writes JSON Lines, not .json; end the name with .jsonl, or use --format jsonl")
        }
        if let ending = Self.otherEndings.first(where: { name.hasSuffix($0) }) {
            throw ValidationError("export can't write \(ending) files; end the name with .csv, .tsv or .jsonl")
        }
    }

    /// The extensions of spreadsheet workbooks and compressed files, which `export` rejects because it cannot write
    /// those formats.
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
                    // Hide the progress line if the records are printed to a terminal, where it would look like a
                    // record.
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
