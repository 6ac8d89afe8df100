import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension NodeCommand {
    struct Meet: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Merges two fleets by connecting a node to a node of the other fleet.",
            discussion: """
                Nodes of different fleets normally refuse each other's connections, because the usual cause is a wrong \
                address. Use this command only if the fleets belong together: a merge can't be undone. The command \
                fails if both fleets have a running node with the same name. Stop one of those two nodes, and never \
                start it again.
                """)

        @OptionGroup var target: Target
        @Argument(help: ArgumentHelp("The node of the other fleet.", valueName: "name=host:port")) var other: String
        @OptionGroup var global: GlobalOptions

        func validate() throws { _ = try otherNode() }

        private func otherNode() throws -> (name: NodeName, address: NodeAddress) {
            let parts = other.split(separator: "=", maxSplits: 1).map(String.init)
            guard parts.count == 2 else { throw ValidationError("'\(other)' is not name=host:port") }
            do { return (try NodeName(parts[0]), try NodeAddress(parts[1])) } catch {
                throw ValidationError("\(error)")
            }
        }

        func execute(_ context: ControlContext) async throws {
            let (name, other) = (try await global.node(target.node, context), try otherNode())
            try await global.withClient(context) { try await $0.introduce(name, to: other.name, at: other.address) }
            if global.output == .json {
                try context.json(["connected": [name.description, other.name.description]])
            } else {
                context.output.line("\(name) is connected with a node \(other.name)")
            }
        }
    }
}
