import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct NodeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node", abstract: "Shows, drains and retires whole nodes.",
        subcommands: [
            Status.self, Ready.self, CanStop.self, Drain.self, Undrain.self, Decommission.self, Forget.self,
            Rebuild.self,
            Meet.self,
        ])

    /// The node that a command is about.
    struct Target: ParsableArguments {
        @Argument(help: ArgumentHelp("The node, by its name or its address.", valueName: "n1")) var node: String

        func validate() throws {
            do { _ = try NodeName(node) } catch { throw ValidationError("\(error)") }
        }
    }

    struct Forget: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Has the fleet forget a node that never returns.",
            discussion: """
                Nobody looks for it, lists it or waits for it any more. It is refused while the node is up, while a \
                cluster has a member there, and unless the node was decommissioned or rebuilt. A node that returns all the same \
                serves nothing until it starts with an empty data directory. \
                Remove the node from the settings of the others too, where they name it.
                """)

        @Argument(help: ArgumentHelp("The node, by its name or its address.", valueName: "n1")) var node: String
        @Flag(
            help:
                "Forget it although it has not shown that it is empty. Clusters that no answering node has lose their member there."
        )
        var force = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try NodeName(node) } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(node, context)
            let silent = try await global.withClient(context) { try await $0.forgetNode(name, isForced: force) }
            guard silent.isEmpty else {
                let nodes = silent.map(\.description).joined(separator: "; ")
                throw ControlFailure(
                    ControlFailure.incomplete,
                    "these nodes did not answer and still know \(name); repeat this when they are back: \(nodes)")
            }
            if global.output == .json {
                try context.json(["forgotten": name.description])
            } else {
                context.output.line("forgotten \(name)")
            }
        }
    }
}
