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
        let nodes = try nodes()
        try await withClient(context) { client in
            let restoration = Restoration(client: client, source: source, name: name, options: options) {
                context.errors.line($0)
            }
            guard !dryRun else {
                let setting = try await restoration.dryRun(on: nodes)
                context.note("the import has \(contents)")
                return try show(setting, context)
            }
            let voters = try await restoration.run(on: nodes).voters.map(\.description)
            if nodes.isEmpty, voters.count < RestoreSite.defaultSize {
                context.note("\(name) gets \(RestoreSite.defaultSize) voters as soon as enough nodes are available")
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
}
