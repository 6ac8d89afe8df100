import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct ServerCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "server", abstract: "Starts, stops and deletes individual members, and recovers from quorum loss.",
        discussion: """
            These commands act on a member (one cluster's replica on one node), not on a host. Specify the member as \
            cluster@node, for example kv@n1. The other members of the cluster do not have to agree. A stopped member \
            starts again when its node restarts.
            """,
        subcommands: [Start.self, Stop.self, Restart.self, Delete.self, ShrinkCommand.self])

    /// The `cluster@node` argument that selects the member on which a subcommand acts.
    struct Target: ParsableArguments {
        @Argument(help: ArgumentHelp("The member, for example kv@n1.", valueName: "cluster@node"))
        var server: String

        func validate() throws {
            do { _ = try ServerID(server) } catch { throw ValidationError("\(error)") }
        }
    }

    struct Start: ServerAction {
        static let configuration = CommandConfiguration(abstract: "Starts a stopped member.")

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        var word: String { "started" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws { try await client.startServer(server) }
    }

    struct Stop: ServerAction {
        static let configuration = CommandConfiguration(abstract: "Stops a member and keeps its data.")

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        var word: String { "stopped" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws { try await client.stopServer(server) }
    }

    struct Restart: ServerAction {
        static let configuration = CommandConfiguration(abstract: "Restarts a member.")

        @OptionGroup var target: Target
        @Flag(help: "Retry the log entries that crashed the node twice, or let a diverged member serve its own state.")
        var retryApply = false
        @OptionGroup var global: GlobalOptions

        var word: String { "restarted" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws {
            try await client.restartServer(server, retryingApply: retryApply)
        }
    }

    struct Delete: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Deletes a member's data from its node.",
            discussion: """
                The node keeps the deleted data for a week if disk space allows (see `flotilla-archiver discarded`). \
                If the member still belongs to its cluster, the cluster replaces it with a new, empty member. To \
                prevent that, run 'flotilla member remove' first.
                """)

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let server = try await global.server(target.server, context)
            let (before, after) = try await global.withClient(context, about: server.name) { client in
                let before = try await client.servers(named: server)
                try await client.deleteServer(server)
                // Ignore a failure of this request, because the member has already been deleted.
                return (before, try? await client.servers(named: server))
            }
            try context.show("deleted", server, as: global.output)
            let left = after?.filter { found in before.contains { $0.uid == found.uid } } ?? []
            if left.count == before.count { context.errors.line("flotilla: there was no such member") }
            for found in left {
                context.errors.line(
                    "flotilla: node \(server.node) still has a member of that name, with cluster ID \(found.cluster)")
            }
        }
    }
}

/// A subcommand that acts on a single member, and prints one word and the member's name on success.
private protocol ServerAction: ControlCommand {
    var target: ServerCommand.Target { get }
    var global: GlobalOptions { get }
    /// The word that reports success, such as "stopped".
    var word: String { get }

    func act(on server: ServerID, _ client: FlotillaClient) async throws
}

extension ServerAction {
    func execute(_ context: ControlContext) async throws {
        let server = try await global.server(target.server, context)
        try await global.withClient(context, about: server.name) { try await act(on: server, $0) }
        try context.show(word, server, as: global.output)
    }
}

extension ControlContext {
    func show(_ word: String, _ server: ServerID, as output: OutputFormat) throws {
        if output == .json { try json([word: server.description]) } else { self.output.line("\(word) \(server)") }
    }
}
