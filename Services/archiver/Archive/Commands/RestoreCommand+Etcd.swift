import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import FlotillaWire

/// The options of `restore --etcd-snapshot`.
struct EtcdOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Import a file of `etcdctl snapshot save` as a new tree.", valueName: "file"))
    var etcdSnapshot: String?
    @Option(help: "Import only the keys with this prefix, and their leases.") var prefix: String?
    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "A setting of the tree, as for `flotilla cluster start`; may be repeated.", valueName: "name=number"))
    var settings: [String] = []
    @Flag(help: "Accept a file without a valid hash, such as a stopped member's member/snap/db.") var skipHashCheck =
        false
    @Flag(help: "Import the keys although authentication is enabled in the file.") var withoutAuth = false

    func validate() throws {
        guard etcdSnapshot != nil || prefix == nil && settings.isEmpty && !skipHashCheck && !withoutAuth else {
            throw ValidationError("--prefix, --set, --skip-hash-check and --without-auth require --etcd-snapshot")
        }
        guard prefix != "" else { throw ValidationError("--prefix must not be empty") }
        _ = try treeSettings()
    }

    func treeSettings() throws -> Tree.Settings {
        guard Set(settings.map { $0.prefix { $0 != "=" } }).count == Set(settings).count else {
            throw ValidationError("--set gives one setting two values")
        }
        var tree = Tree.Settings()
        do throws(WireError) {
            for setting in settings { try tree.assign(setting) }
            try tree.check()
        } catch { throw ValidationError("--set \(error.message)") }
        return tree
    }
}

/// The implementation of `restore --etcd-snapshot`.
extension RestoreCommand {
    /// The target size of a cluster for which no nodes are named.
    private static let managedSize = 3

    private struct Imported: Encodable {
        var cluster: String
        var members: [String]
        var etcdRevision: Int64
        var keys: Int
        var leases: Int
    }

    func validateImport() throws {
        guard !all, snapshot == nil, archive.database == nil,
            [from, id, discarded, toIndex, toTime, clusters.joinedList, copies].allSatisfy({ $0 == nil })
        else { throw ValidationError("--etcd-snapshot can't be used with options that select a backup") }
        _ = try newName()
    }

    func importSnapshot(at path: String, _ context: ControlContext) async throws {
        let name = try newName()
        let conversion = EtcdImport(
            path: path, prefix: etcd.prefix, settings: try etcd.treeSettings(), checksHash: !etcd.skipHashCheck,
            ignoresAuthentication: etcd.withoutAuth, report: { context.errors.line($0) })
        let source = try ImportedSource(conversion)
        let contents =
            "\(source.summary.keys) keys and \(source.summary.leases) leases of revision \(source.summary.revision)"
        try await withClient(context) { client in
            let nodes = try await chooseNodes(for: name, client)
            let restoration = Restoration(
                client: client, source: source, name: name, nodes: nodes, raisesRevision: raise, replaces: replace,
                managedSize: members.isEmpty ? Self.managedSize : nil,
                report: { context.errors.line($0) })
            guard !dryRun else {
                let needs = try await restoration.dryRun().needs
                context.note("the import has \(contents)")
                return try show(needs, on: nodes, context)
            }
            let voters = try await restoration.run().voters.map(\.description)
            if members.isEmpty, voters.count < Self.managedSize {
                context.note("\(name) gets \(Self.managedSize) voters as soon as enough nodes are available")
            }
            switch archive.output {
            case .json:
                try context.json(
                    Imported(
                        cluster: name.description, members: voters, etcdRevision: source.summary.revision,
                        keys: source.summary.keys, leases: source.summary.leases))
            case .text: context.output.line("imported \(contents) into \(name), on \(voters.joined(separator: ", "))")
            }
        }
    }

    /// Returns the nodes of `--members`, or else chooses among the active nodes that respond.
    private func chooseNodes(for name: ClusterName, _ client: FlotillaClient) async throws -> [NodeName] {
        var candidates = try nodes()
        if members.isEmpty {
            let roster = try await client.roster(timeout: .seconds(10))
            for name in try await client.clusterList(timeout: .seconds(10)).nodes {
                let id = try await client.overview(of: name, timeout: .seconds(10)).node.id
                // A node that has lost its data directory runs under another ID.
                if roster.currentDisk(of: name).map({ $0.mark == .active && $0.id == id }) ?? true {
                    candidates.append(name)
                }
            }
            guard !candidates.isEmpty else {
                throw FlotillaError(.refused, "nothing was imported: no node accepts members")
            }
        }
        let site = try await RestoreSite(
            client, nodes: candidates, leaders: Array(candidates.prefix(1)), raisesRevision: false)
        guard site.hasFloors else {
            throw FlotillaError(
                .unsupported,
                "nothing was imported: the upgrade of all nodes must be finished (flotilla upgrade finish)")
        }
        return members.isEmpty ? site.voters(of: name, size: Self.managedSize) : candidates
    }
}
