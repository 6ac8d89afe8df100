import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaText
import FlotillaWire
import NIOCore

extension QueryConsistency: ExpressibleByArgument {
    public init?(argument: String) {
        guard let found = Self.allCases.first(where: { "\($0)" == argument }) else { return nil }
        self = found
    }
    public static var allValueStrings: [String] { allCases.map { "\($0)" } }
}

struct PutCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "put", abstract: "Stores a value under a key.",
        discussion: "A value from a file or standard input is stored byte for byte, including any final newline.")

    @Argument(help: "The key.") var key: String
    @Argument(help: "The value; - reads standard input.") var value: String?
    @Option(help: ArgumentHelp("Read the value from a file; - for standard input.", valueName: "file"))
    var file: String?
    @Option(
        help: ArgumentHelp(
            "Write only if the key was last written at this index. With 0, write only if the key does not exist.",
            valueName: "index"))
    var ifIndex: UInt64?
    @Option(help: ArgumentHelp("Delete the key after this many seconds (trees only).", valueName: "seconds"))
    var ttl: Int?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        if let ttl, ttl < 1 { throw ValidationError("--ttl \(ttl): must be at least 1") }
        guard (value == nil) != (file == nil) else {
            throw ValidationError("specify either a value or --file")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let content =
            if let file { try await InputFile.value(in: file, context) } else {
                try await InputFile.value(value ?? "-", context)
            }
        let result = try await global.withClient(context) { client in
            try await global.keyStore(client).write(
                .put(KeyValue.Key(key), content, ifIndex: ifIndex.map { LogIndex($0) }), of: key, seconds: ttl)
        }
        if global.output == .json {
            try context.json(result)
        } else {
            context.output.line("ok index=\(result.index)")
        }
    }
}

struct GetCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "get", abstract: "Prints the value of a key. Exits with 1 if the key does not exist.",
        discussion: "The value is followed by a newline. Control characters are escaped only on a terminal.")

    @Argument(help: "The key.") var key: String
    @Option(help: "The consistency level of the read (default: consistent).") var consistency: QueryConsistency?
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let answer = try await global.withClient(context) { client in
            try await global.keyStore(client).get(KeyValue.Key(key), consistency ?? .consistent)
        }
        guard let item = answer else {
            throw ControlFailure(ControlFailure.refused, "not found: \(key)", code: .notFound)
        }
        if global.output == .json {
            try context.json(ItemView(item))
        } else {
            let value = Array(item.value.readableBytesView)
            context.output.write((context.output.isTerminal ? VisibleText.lines(value) : value) + [UInt8(ascii: "\n")])
        }
    }
}

struct DeleteCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Deletes a key. Exits with 1 if the key does not exist.")

    @Argument(help: "The key.") var key: String
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let result = try await global.withClient(context) { client in
            try await global.keyStore(client).write(.delete(KeyValue.Key(key)), of: key)
        }
        if global.output == .json {
            try context.json(result)
        } else {
            context.output.line("ok index=\(result.index)")
        }
    }
}

extension KeyValue.Reply {
    /// Throws a `ControlFailure` unless the reply shows that the key was stored or deleted.
    func check(key: String) throws {
        switch self {
        case .stored, .deleted: return
        case .notFound: throw ControlFailure(ControlFailure.refused, "not found: \(key)", code: .notFound)
        case .conflict(let current):
            let state = current.map { "its last put has the index \($0)" } ?? "it is absent"
            throw ControlFailure(ControlFailure.refused, "conflict: \(key): \(state)", code: .conflict)
        case .refused(let reason): throw ControlFailure(ControlFailure.refused, "refused: \(reason)")
        }
    }
}
