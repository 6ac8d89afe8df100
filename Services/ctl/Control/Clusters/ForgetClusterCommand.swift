import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct ForgetClusterCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "forget", abstract: "Frees the name of a cluster whose data is gone for good.",
        discussion: """
            The fleet remembers each name, so that no program gets an empty cluster in place of a lost one. After this command, \
            the next start or 'create' does make an empty one. To get the data back, restore the cluster instead.
            """)

    @Argument(help: "The cluster's name.") var name: String
    @Flag(help: "Do it although nodes are silent. If one returns with the cluster, two may have the name.") var force =
        false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        do { _ = try ClusterName(name) } catch { throw ValidationError("\(error)") }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context, about: name) {
            try await $0.forgetCluster(try ClusterName(name), isForced: force)
        }
        if global.output == .json {
            try context.json(["forgotten": name])
        } else {
            context.output.line("forgotten \(name)")
        }
    }
}
