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

            The file does not store lifetimes. If a key has a lifetime, the export fails unless you specify \
            --permanent-only or --drop-lifetimes.
            """)

    @Argument(help: ArgumentHelp("The file; - for standard output.", valueName: "file")) var file: String
    @Option(help: ArgumentHelp("The file format: tsv, csv or jsonl (default: from the file extension, or tsv)."))
    var format: FileFormat?
    @Option(help: "Export only keys with this prefix.") var prefix = ""
    @Flag(help: "Skip keys with a lifetime, such as a TTL or a lease.") var permanentOnly = false
    @Flag(help: "Export keys with a lifetime too. An import makes those keys permanent.") var dropLifetimes = false
    @Flag(help: "Replace the file if it exists.") var overwrite = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if permanentOnly, dropLifetimes { throw ValidationError("specify either --permanent-only or --drop-lifetimes") }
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
        let target = try OutputFile(file, replaces: overwrite, context)
        let count: Int
        do {
            count = try await global.withClient(context) { try await write(global.keyStore($0), to: target, context) }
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

    /// Writes the records, and returns their number.
    private func write(_ store: any KeyStore, to target: OutputFile, _ context: ControlContext) async throws -> Int {
        var (count, expiring) = (0, 0)
        func includesExpiring(_ key: KeyValue.Key) throws -> Bool {
            guard permanentOnly || dropLifetimes else { throw Self.refusal(of: key) }
            expiring += 1
            return dropLifetimes
        }
        // A pipe cannot take back what it has passed on, so look for a reason to refuse before writing anything.
        if target.isStream, store is TreeKeys, !permanentOnly, !dropLifetimes {
            try await store.forEachPage(prefix: prefix, limit: nil, includesExpiring: includesExpiring) { _ in }
        }
        let writer = RecordWriter(format ?? FileFormat(fileName: file) ?? .tsv)
        var progress = Progress(context.errors)
        defer { progress.clear() }
        try target.write(writer.head)
        try await store.forEachPage(prefix: prefix, limit: nil, includesExpiring: includesExpiring) { items in
            var text: [UInt8] = []
            for item in items {
                writer.append(key: item.key.bytes, value: Array(item.value.readableBytesView), to: &text)
            }
            try target.write(text)
            count += items.count
            // Hide the progress line if the records are printed to a terminal, where it would look like a record.
            if file != "-" || !context.output.isTerminal { progress.show("\(count) records") }
        }
        if permanentOnly, expiring > 0 { context.note("\(expiring) keys have a lifetime, and are left out") }
        return count
    }

    private static func refusal(of key: KeyValue.Key) -> ControlFailure {
        ControlFailure(
            ControlFailure.refused,
            """
            the key \(String(decoding: key.bytes, as: UTF8.self).shortened) has a lifetime, and an import would make it \
            permanent. Skip such keys with --permanent-only, or export them with --drop-lifetimes
            """)
    }
}
