import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension FlotillaClient {
    /// Names the clusters that have lost all their members on standard error. No list of servers can show them.
    func warnOfLostClusters(besides seen: [ClusterName], silent: [SilentNode], _ context: ControlContext) async throws {
        // A silent node may have them, and the caller reports it.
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
