import ArgumentParser
import FlotillaClient
import FlotillaWire

struct ServerCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "server", abstract: "Starts, stops and deletes single servers of clusters.",
        discussion: """
            A server is named by its cluster and its node, as in kv@n1. The other members of its cluster are not asked. A \
            server that was stopped starts again with its node.
            """,
        subcommands: [Start.self, Stop.self, Restart.self, Delete.self, Shrink.self])

    /// The server that a command is about.
    struct Target: ParsableArguments {
        @Argument(help: ArgumentHelp("The server, by its cluster and its node.", valueName: "cluster@node"))
        var server: String

        func validate() throws {
            do { _ = try ServerID(server) } catch { throw ValidationError("\(error)") }
        }
    }

    struct Start: ServerAction {
        static let configuration = CommandConfiguration(abstract: "Starts a server that was stopped.")

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        var word: String { "started" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws { try await client.startServer(server) }
    }

    struct Stop: ServerAction {
        static let configuration = CommandConfiguration(abstract: "Stops a server; what it has stays.")

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        var word: String { "stopped" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws { try await client.stopServer(server) }
    }

    struct Restart: ServerAction {
        static let configuration = CommandConfiguration(abstract: "Stops a server and starts it again.")

        @OptionGroup var target: Target
        @Flag(help: "Have it apply again what has ended its node twice.") var retryApply = false
        @OptionGroup var global: GlobalOptions

        var word: String { "restarted" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws {
            try await client.restartServer(server, retryingApply: retryApply)
        }
    }

    struct Delete: ServerAction {
        static let configuration = CommandConfiguration(
            abstract: "Deletes a server with all that it has.",
            discussion: """
                Its node keeps what it had for a week, where there is room (`flotilla-archiver discarded`). A cluster that \
                counts it as a member puts an empty one in its place: remove the member first if it is to be gone.
                """)

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        var word: String { "deleted" }

        func act(on server: ServerID, _ client: FlotillaClient) async throws { try await client.deleteServer(server) }
    }

    struct Shrink: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Makes a server the only member of its cluster. Unsafe: for when the majority is lost for good.",
            discussion: """
                \(Shrink.warning) If they must start, let it be only while this server's node runs: it tells them \
                that they are out. Without --yes nothing is done, and what would be is said.
                """)

        private static let warning = """
            Acknowledged writes may be lost: all that are not in this server's log. The missing disks must never \
            start again: their members could elect a leader and take commands, which would be lost.
            """

        @OptionGroup var target: Target
        @Flag(help: "Do it.") var yes = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let server = try ServerID(target.server)
            guard yes else { return try await explain(server, context) }
            try await global.withClient(context) { try await $0.shrinkCluster(to: server) }
            try context.show("alone", server, as: global.output)
        }

        /// Says what the server has, and who would be left out.
        private func explain(_ server: ServerID, _ context: ControlContext) async throws {
            let overview = try await global.withClient(context) { try await $0.overview(of: server.node) }
            guard let found = overview.servers.first(where: { $0.id == server }) else {
                throw FlotillaError(.unknownServer, "node \(server.node) has no server \(server)")
            }
            let values = Dictionary(found.values.map { ($0.name, $0.value) }) { first, _ in first }
            let leader = found.leader.map { "\($0)" } ?? "nobody"
            context.output.line(Self.warning)
            context.output.line(
                "\(server) is \(found.state), led by \(leader); its log ends at \(values["last_index"] ?? 0), of which "
                    + "\(values["commit_index"] ?? 0) is known to be committed. It would be the only one of "
                    + "\(values["members"] ?? 0) members. Nothing was done: add --yes to do it.")
        }
    }
}

/// Something that is done to a single server and told in a word.
private protocol ServerAction: ControlCommand {
    var target: ServerCommand.Target { get }
    var global: GlobalOptions { get }
    /// What has become of the server then.
    var word: String { get }

    func act(on server: ServerID, _ client: FlotillaClient) async throws
}

extension ServerAction {
    func execute(_ context: ControlContext) async throws {
        let server = try ServerID(target.server)
        try await global.withClient(context) { try await act(on: server, $0) }
        try context.show(word, server, as: global.output)
    }
}

extension ControlContext {
    fileprivate func show(_ word: String, _ server: ServerID, as output: OutputFormat) throws {
        if output == .json { try json([word: server.description]) } else { self.output.line("\(word) \(server)") }
    }
}
