import ArgumentParser
import Flotilla
import FlotillaCommandLine

struct HistoryCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "history",
        abstract: "Prints a tree's newest and oldest revisions, compacts its history, or advances its revision.")

    @Option(help: ArgumentHelp("Discard the history before this revision.", valueName: "revision")) var compact: Int64?
    @Option(
        help: ArgumentHelp(
            "Advance to this revision and discard the history, for example after a restore.", valueName: "revision"))
    var raise: Int64?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard compact == nil || raise == nil else {
            throw ValidationError("--compact and --raise can't be used together")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let command = compact.map(Tree.Command.compact) ?? raise.map(Tree.Command.raiseRevision)
        let reply = try await global.withClient(context) { client in
            let tree = try await global.cluster(client, Tree.registryName, of: Tree.self)
            guard let command else { return try await tree.query(.revision) }
            return try await tree.process(command).reply.accepted()
        }
        let oldest = max(1, reply.compactedRevision)
        switch global.output {
        case .json: try context.json(["revision": reply.revision, "oldest": oldest])
        case .text: context.output.line("revision=\(reply.revision) oldest=\(oldest)")
        }
    }
}
