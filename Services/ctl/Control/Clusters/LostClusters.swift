import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension FlotillaClient {
    /// Names the clusters that have lost all their members on standard error. No list of servers can show them.
    func warnOfLostClusters(besides seen: [ClusterName], silent: [SilentNode], _ context: ControlContext) async throws {
        // A silent node may have them, and the caller reports it.
        guard silent.isEmpty else { return }
        let lost = try await lostClusters(besides: seen).map(\.description)
        guard !lost.isEmpty else { return }
        context.errors.line(
            "flotilla: no node has a member of these clusters. Mount their disks, restore them, or free their names "
                + "(flotilla cluster forget): \(lost.joined(separator: " "))")
    }
}
