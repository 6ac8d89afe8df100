import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct NodeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node", abstract: "Inspects, drains and retires nodes.",
        subcommands: [
            Status.self, Ready.self, CanStop.self, Drain.self, Undrain.self, Decommission.self, Forget.self,
            Rebuild.self,
            Meet.self,
        ])

    /// The argument that selects the node on which a subcommand acts.
    struct Target: ParsableArguments {
        @Argument(help: ArgumentHelp("The node's name or address.", valueName: "n1")) var node: String

        func validate() throws {
            do { _ = try NodeName(node) } catch { throw ValidationError("\(error)") }
        }
    }

    struct Forget: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Permanently removes a node from the fleet.",
            discussion: """
                The fleet stops connecting to the node, listing it and waiting for it. The node must be down, must \
                have no member in any cluster, and must have been decommissioned or rebuilt. If a removed node \
                returns, it serves no requests until you restart it with an empty data directory. Also remove the node \
                from the 'peers' setting of the other nodes.

                For a node that is running again after a rebuild, the command forgets only its old data directory.
                """)

        @Argument(help: ArgumentHelp("The node's name or address.", valueName: "n1")) var node: String
        @Flag(
            help: """
                Remove the node even if it has not confirmed that it is empty. Clusters that exist on no reachable \
                node lose their member on this node.
                """)
        var force = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try NodeName(node) } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(node, context)
            let silent = try await global.withClient(context) { try await $0.forgetNode(name, force: force) }
            guard silent.isEmpty else {
                let nodes = silent.map(\.description).joined(separator: "; ")
                throw ControlFailure(
                    ControlFailure.incomplete,
                    "these nodes did not respond and still know \(name); repeat this when they are back: \(nodes)")
            }
            if global.output == .json {
                try context.json(["forgotten": name.description])
            } else {
                context.output.line("forgotten \(name)")
            }
        }
    }
}
