import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct ForgetClusterCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "forget", abstract: "Releases the name of a cluster whose data is permanently lost.",
        discussion: """
            The fleet reserves the name of each cluster, so that an application does not get an empty cluster in place \
            of one whose data was lost. After you release the name, 'cluster start' or an application can create an \
            empty cluster with that name. To recover the data, restore the cluster from a backup instead.
            """)

    @Argument(help: "The cluster's name.") var name: String
    @Flag(
        help: """
            Release the name even if some nodes are unreachable. If such a node returns with the cluster, two clusters \
            may have the same name.
            """)
    var force =
        false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        do { _ = try ClusterName(name) } catch { throw ValidationError("\(error)") }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context, about: name) {
            try await $0.forgetCluster(try ClusterName(name), force: force)
        }
        if global.output == .json {
            try context.json(["forgotten": name])
        } else {
            context.output.line("forgotten \(name)")
        }
    }
}
