import ArgumentParser
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import Foundation

extension TextEncoding: ExpressibleByArgument {
    package init?(argument: String) { self.init(argument) }
}

struct ImportCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Imports keys and values from a file.",
        discussion: """
            In TSV, each line has a key, a TAB and a value. CSV has the columns 'key' and 'value'. In JSON Lines, each \
            object has the fields 'key' and 'value'. CSV may be separated by semicolons or tabs, and JSON may be an array. \
            Title lines, extra columns and extra fields are skipped.

            A file is validated completely before any record is stored. Records from standard input or another pipe \
            are stored as they arrive: the import stops at the first invalid line, and earlier records remain stored. \
            With --format, piped input is also validated completely first.

            You can repeat an interrupted or failed import. Doing so writes all records again.
            """)

    @Argument(help: ArgumentHelp("The file; - for standard input.", valueName: "file")) var file: String
    @Option(
        help: """
            The file format: tsv, csv or jsonl (default: from the file extension, or TSV). TSV is read literally \
            unless you specify --format tsv, which interprets quotes, titles and header rows as a spreadsheet writes \
            them.
            """)
    var format: FileFormat?
    @Option(
        help: """
            The encoding of a file without a byte order mark, such as windows-1251 or utf-16le (default: UTF-8). With \
            binary, the bytes are stored unchanged. 'iconv -l' lists the encodings.
            """)
    var encoding: TextEncoding?
    @Flag(help: "Validate the file without storing anything.") var dryRun = false
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        // Store piped lines as they arrive instead of validating them first, because the pipe may never be closed.
        if format == nil, !dryRun, [nil, .tsv].contains(FileFormat(fileName: file)), StreamedInput.isStream(file) {
            return try await StreamedInput.with(file, encoding, context) { try await store($0, context) }
        }
        let checked = try await check(context)
        if dryRun { return try report(checked, context) }
        try await store(checked, context)
    }

    private func store(_ source: some RecordSource, _ context: ControlContext) async throws {
        let began = ContinuousClock.now
        let ledger = ImportLedger(of: source.name)
        try await global.withClient(context) { client in
            let cluster = try await global.keyStore(client)
            await cluster.importAll(of: source, ledger, errors: context.errors)
        }
        let elapsed = began.duration(to: .now)
        try report(ledger.counts, elapsed, context)
        guard let failure = ledger.failure else { return }
        throw ledger.mayHaveStored ? failure.following("some lines may be stored") : failure
    }

    private func check(_ context: ControlContext) async throws -> CheckedFile {
        let input = try await InputFile.open(file, context)
        let name = input.name
        do {
            let checked = try await CheckedFile(input, format, encoding, name: file, errors: context.errors)
            for note in checked.notes { context.note("\(name): \(note)") }
            return checked
        } catch let error as FileFinding {
            throw ControlFailure(ControlFailure.usage, "\(name): \(error). Nothing was stored")
        }
    }

    private func report(_ checked: CheckedFile, _ context: ControlContext) throws {
        switch global.output {
        case .json: try context.json(["records": checked.checkedCount])
        case .text: context.output.line("\(checked.checkedCount) records can be stored")
        }
    }

    private func report(_ counts: ImportLedger.Counts, _ elapsed: Duration, _ context: ControlContext) throws {
        let seconds = elapsed / .seconds(1)
        let rate = seconds > 0 ? Double(counts.acknowledged) / seconds : 0
        if global.output == .json {
            try context.json(
                ImportView(
                    acknowledged: counts.acknowledged, repeated: counts.repeated, refused: counts.refused,
                    seconds: seconds, records_per_second: rate))
        } else {
            context.output.line(
                "\(counts.acknowledged) acknowledged, \(counts.repeated) with unknown outcome repeated, "
                    + "\(seconds.text(3)) s, \(rate.text(0)) records/s")
        }
    }
}

/// What `import` prints as JSON.
struct ImportView: Encodable {
    var acknowledged: Int
    var repeated: Int
    var refused: Int
    var seconds: Double
    var records_per_second: Double
}

extension Double {
    /// Formats the number with a fixed number of decimal places.
    func text(_ digits: Int) -> String { String(format: "%.\(digits)f", self) }
}
