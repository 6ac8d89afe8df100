import FlotillaClient
import FlotillaWire

/// A cache of the state sizes of members. A node reports all of its members in one response, so all clusters share that
/// response.
actor StateSizes {
    private typealias Request = (sent: ContinuousClock.Instant, sizes: Task<[ServerUID: UInt64], Never>)

    private var requests: [NodeAddress: Request] = [:]

    /// Returns the size of the member's state, using a cached response if that is younger than `maxAge`.
    ///
    /// - Returns: `nil` if the member's node does not respond, or does not report the size.
    func bytes(of member: ServerPlace, maxAge: Duration, client: FlotillaClient) async -> Int64? {
        requests = requests.filter { .now - $0.value.sent < maxAge }
        let request = requests[member.address] ?? (.now, Task { await Self.sizes(at: member.address, client) })
        requests[member.address] = request
        return await request.sizes.value[member.uid].map { Int64(clamping: $0) }
    }

    private static func sizes(at address: NodeAddress, _ client: FlotillaClient) async -> [ServerUID: UInt64] {
        // Ignore errors: `FleetSurvey` reports unresponsive nodes, and the cluster's next check repeats the request.
        let members = (try? await client.overview(at: address, timeout: .seconds(5)).servers) ?? []
        return members.reduce(into: [:]) { sizes, member in
            sizes[member.uid] = member.values.first { $0.name == "live_bytes" }?.value
        }
    }
}
