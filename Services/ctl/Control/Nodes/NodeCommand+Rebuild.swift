import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension NodeCommand {
    struct Rebuild: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Replaces the members of a node that came back with an empty data directory.",
            discussion: """
                Use this command only if the node's previous data directory is permanently lost. If the volume is just \
                not mounted, mount it and restart the node instead.

                Without this command, the members are replaced automatically after rebuild-after-seconds (default: 10 \
                minutes), unless other nodes are also empty. The command waits for the node to connect, up to \
                --timeout (default: 5 seconds).
                """)

        @Argument(help: ArgumentHelp("The node's name or address.", valueName: "n1")) var node: String
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try NodeName(node) } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(node, context)
            let silent = try await global.withClient(context) { try await rebuild(name, $0) }
            guard silent.isEmpty else {
                let nodes = silent.map(\.description).joined(separator: "; ")
                throw ControlFailure(
                    ControlFailure.incomplete,
                    "these nodes did not respond; run the command again when they are back, to repair the "
                        + "clusters whose leaders they host: \(nodes)"
                )
            }
            if global.output == .json {
                try context.json(["rebuilding": name.description])
            } else {
                context.output.line("the members on \(name) are being replaced")
            }
        }

        /// Requests the rebuild, and returns the nodes that did not respond. Retries until the timeout, because the
        /// other nodes may not know yet that the node is back.
        private func rebuild(_ name: NodeName, _ client: FlotillaClient) async throws -> [SilentNode] {
            let end = ContinuousClock.now + global.duration
            while true {
                do { return try await client.rebuildNode(name) } catch let error as FlotillaError
                    where error.code == .invalidArgument && .now < end
                {
                    // Give the node time to reconnect before the next attempt.
                    try await Task.sleep(for: .milliseconds(200))
                }
            }
        }
    }
}
