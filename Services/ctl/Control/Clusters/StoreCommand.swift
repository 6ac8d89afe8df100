import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct StoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "store", abstract: "Starts, joins and inspects stores (clusters that nodes join one by one).",
        discussion: """
            A store is a cluster that starts on a single node and grows as other nodes join it. These commands act on \
            the first node in --endpoints. The store's name defaults to FLOTILLA_STORE_ID, or to 'store' if that \
            variable is not set.
            """,
        subcommands: [
            Start.self, Stop.self, Join.self, Reset.self, Members.self, Nodes.self, Wait.self, List.self,
        ])

    /// The optional argument that selects the store on which a subcommand acts.
    struct Target: ParsableArguments {
        @Argument(help: "The store's name.") var store: String?

        func validate() throws { _ = try name }

        fileprivate var name: ClusterName? {
            get throws {
                guard let store else { return nil }
                do { return try ClusterName(store) } catch { throw ValidationError("\(error)") }
            }
        }
    }

    struct Start: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Starts a store on the node, creating the store if it does not exist.")

        @OptionGroup var target: Target
        @OptionGroup var kind: MachineOptions
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.withStore(target.name, context) { store in
                try await store.checkDisk(context)
                let leader = try await store.start(machine: kind.machine, settings: kind.configuration())
                if global.output == .json {
                    try context.json(["store": store.id.description, "leader": leader.description])
                } else {
                    context.output.line("started \(store.id)")
                }
            }
        }
    }

    struct Stop: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Stops a store on the node and keeps its data.")

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.withStore(target.name, context) { store in
                try await store.stop()
                try context.show("stopped", store.id, as: global.output)
            }
        }
    }

    struct Join: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Joins the node to another node's store, discarding the data in its own store.",
            discussion: """
                The node keeps the discarded data for a week if disk space allows (see `flotilla-archiver discarded`).
                """)

        @Argument(help: ArgumentHelp("The address of the other node.", valueName: "host:port")) var other: String
        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try NodeAddress(other) } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let address = try NodeAddress(other)
            try await global.withStore(target.name, context) { store in
                try await store.join(address)
                try context.show("joined", store.id, as: global.output)
            }
        }
    }

    struct Reset: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Removes the node from a store, and deletes the node's copy of the data.",
            discussion: """
                The node keeps the deleted data for a week if disk space allows (see `flotilla-archiver discarded`). \
                `flotilla-archiver restore --discarded` restores the data as a new cluster.
                """)

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            try await global.withStore(target.name, context) { store in
                try await store.reset()
                try context.show("reset", store.id, as: global.output)
            }
        }
    }

    struct Members: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Lists the members of a store.")

        @OptionGroup var target: Target
        @Flag(help: "Show the node's local view instead of asking the leader.") var local = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let members = try await global.withStore(target.name, context) { store in
                local ? try await store.locallyKnownMembers() : try await store.members()
            }
            try context.list(members.map(\.description), as: global.output)
        }
    }

    struct Nodes: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Lists the nodes that have a member of a store.")

        @OptionGroup var target: Target
        @Flag(help: "Show the node's local view instead of asking the leader.") var local = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let nodes = try await global.withStore(target.name, context) { store in
                local ? try await store.locallyKnownNodes() : try await store.nodes()
            }
            try context.list(nodes.map(\.description), as: global.output)
        }
    }

    struct Wait: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Waits for a store's leader and prints its name.")

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let leader = try await global.withStore(target.name, context) { try await $0.waitForLeader() }
            if global.output == .json {
                try context.json(["leader": leader.description])
            } else {
                context.output.line("\(leader)")
            }
        }
    }

    struct List: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Lists the stores that run on the node.")

        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let stores = try await global.withStore(Store.defaultID(), context) { try await $0.running() }
            try context.list(stores.map(\.description), as: global.output)
        }
    }
}

extension GlobalOptions {
    /// Connects to the store on the node at the first endpoint, runs `body`, and closes the connection.
    fileprivate func withStore<Result>(
        _ name: ClusterName?, _ context: ControlContext, _ body: (Store) async throws -> Result
    ) async throws -> Result {
        let isNamed = name != nil
        let name = try name ?? Store.defaultID()
        if !isNamed, let givenCluster, givenCluster != name.description {
            throw ControlFailure(
                ControlFailure.usage,
                "--cluster names \(givenCluster), but the store is \(name); write the store's name as the last argument"
            )
        }
        let configuration = try clientConfiguration(context, about: name.description)
        guard let address = try addresses(context).first else {
            throw ControlFailure(ControlFailure.usage, "specify a node with --endpoints")
        }
        let store = try await Store.connect(to: address, id: name, configuration: configuration)
        do {
            let result = try await body(store)
            await store.shutdown()
            return result
        } catch {
            await store.shutdown()
            throw error
        }
    }
}

extension ControlContext {
    fileprivate func show(_ word: String, _ store: ClusterName, as output: OutputFormat) throws {
        if output == .json { try json([word: store.description]) } else { self.output.line("\(word) \(store)") }
    }

    fileprivate func list(_ lines: [String], as output: OutputFormat) throws {
        if output == .json {
            try json(lines)
        } else {
            for line in lines { self.output.line(line) }
        }
    }
}
