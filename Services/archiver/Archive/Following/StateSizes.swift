import FlotillaClient
import FlotillaWire

/// The sizes of members' states. A node reports all of its members at once, so the clusters share each response.
actor StateSizes {
    private typealias Request = (sent: ContinuousClock.Instant, sizes: Task<[ServerUID: UInt64], Never>)

    private var requests: [NodeAddress: Request] = [:]

    /// - Returns: `nil` if the member's node does not respond, or does not report the size.
    func bytes(of member: ServerPlace, maxAge: Duration, client: FlotillaClient) async -> Int64? {
        requests = requests.filter { .now - $0.value.sent < maxAge }
        let request = requests[member.address] ?? (.now, Task { await Self.sizes(at: member.address, client) })
        requests[member.address] = request
        return await request.sizes.value[member.uid].map { Int64(clamping: $0) }
    }

    private static func sizes(at address: NodeAddress, _ client: FlotillaClient) async -> [ServerUID: UInt64] {
        // The survey reports nodes that do not respond, and the cluster's next check asks again.
        let members = (try? await client.overview(at: address, timeout: .seconds(5)).servers) ?? []
        return members.reduce(into: [:]) { sizes, member in
            sizes[member.uid] = member.values.first { $0.name == "live_bytes" }?.value
        }
    }
}
