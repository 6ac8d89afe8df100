import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension FlotillaClient {
    /// Prints a warning about clusters that are in the catalogue but have no member on any node. Such clusters do not
    /// appear in the nodes' cluster lists.
    func warnOfLostClusters(besides seen: [ClusterName], silent: [SilentNode], _ context: ControlContext) async throws {
        // Skip the check if a node is unreachable, because that node may host the missing members. The caller reports
        // unreachable nodes.
        guard silent.isEmpty else { return }
        let lost: [String]
        do { lost = try await lostClusters(besides: seen).map(\.description) } catch let error as FlotillaError {
            return context.errors.line(
                "flotilla: could not check for clusters that have no members left: \(error.message)")
        }
        guard !lost.isEmpty else { return }
        context.errors.line(
            "flotilla: no node has a member of these clusters. Mount their data directories, restore them from "
                + "a backup, or release their names (flotilla cluster forget): \(lost.joined(separator: " "))")
    }
}
