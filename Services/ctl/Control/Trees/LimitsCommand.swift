import ArgumentParser
import Flotilla
import FlotillaCommandLine
import FlotillaWire

struct LimitsCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "limits", abstract: "Prints the limits of a tree, or changes them while it runs.",
        discussion: """
            Limits that you do not specify are unchanged. Existing keys are kept even if they exceed a new limit. For \
            a queue, use 'queue limits'.
            """)

    @Option(help: ArgumentHelp("The size above which the tree rejects puts.", valueName: "bytes")) var maxBytes: Int?
    @Option(help: ArgumentHelp("How long history is kept; 0 for no limit.", valueName: "seconds"))
    var historySeconds: Int?
    @Option(help: ArgumentHelp("The maximum size of the history; 0 to limit it only by max-bytes.", valueName: "bytes"))
    var historyBytes: Int?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        do {
            _ = try Tree.LimitChanges(maxBytes: maxBytes, historySeconds: historySeconds, historyBytes: historyBytes)
        } catch {
            throw ValidationError("--\(error.message)")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let limits = try await global.withClient(context) { client in
            let tree = try await global.cluster(client, Tree.registryName, of: Tree.self)
            guard maxBytes ?? historySeconds ?? historyBytes != nil else { return try await tree.limits() }
            try await tree.changeLimits(maxBytes: maxBytes, historySeconds: historySeconds, historyBytes: historyBytes)
            do { return try await tree.limits() } catch {
                throw ControlFailure(error).following("the limits were changed")
            }
        }
        let rows = [
            ("max-bytes", limits.maxBytes), ("history-seconds", limits.historySeconds),
            ("history-bytes", limits.historyBytes ?? 0),
        ]
        switch global.output {
        case .json: try context.json(Dictionary(uniqueKeysWithValues: rows.map { ($0.replacing("-", with: "_"), $1) }))
        case .text: for (name, limit) in rows { context.output.line("\(name)\t\(limit)") }
        }
    }
}
