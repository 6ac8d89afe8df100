import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct DeleteClusterCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Deletes a cluster and all of its data.",
        discussion: """
            Each node keeps the deleted data for a week if disk space allows (see `flotilla-archiver discarded`). \
            Members on nodes that are down are deleted when those nodes return.

            Exits with 1 if the cluster does not exist, with 3 if the outcome is unknown, and with 4 if no leader or \
            node could be reached.
            """)

    @Argument(help: "The cluster's name.") var name: String
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        do { _ = try ClusterName(name) } catch { throw ValidationError("\(error)") }
    }

    func execute(_ context: ControlContext) async throws {
        let cluster = try ClusterName(name)
        try await global.withClient(context, about: name) { client in
            do { try await client.deleteCluster(cluster) } catch let error as FlotillaError where error.code == .timeout
            {
                // Report a timeout as an unknown outcome, because the deletion may still happen. The default exit code
                // for a timeout would mean that nothing was done.
                throw ControlFailure(ControlFailure.unknown, error.description)
            }
        }
        if global.output == .json {
            try context.json(["deleted": cluster.description])
        } else {
            context.output.line("deleted \(cluster)")
        }
    }
}
