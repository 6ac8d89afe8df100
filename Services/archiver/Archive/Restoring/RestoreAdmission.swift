import FlotillaClient
import FlotillaFleet
import FlotillaWire
import Synchronization

/// Checks that restored clusters fit on their nodes, and keeps concurrent restores from counting on the same capacity.
///
/// A restore must leave capacity for the clusters that are already on the nodes. If there are no such clusters, the
/// restore is a repair of the fleet, and may use the nodes' reserve.
final class RestoreAdmission: Sendable {
    /// Whether the nodes have clusters that the restore neither creates nor replaces.
    let sparesOthers: Bool
    private let client: FlotillaClient
    private let site: RestoreSite
    /// The capacity that the running restores will still take, by cluster and node.
    private let reserved = Mutex<[ClusterName: [NodeName: MemberSize]]>([:])

    init(_ client: FlotillaClient, at site: RestoreSite, sparesOthers: Bool) {
        (self.client, self.site, self.sparesOthers) = (client, site, sparesOthers)
    }

    /// Returns the error for the first of `nodes` on which a member does not fit, or `nil` if it fits on all.
    ///
    /// - Parameter freed: the size of the member that will be deleted on each node.
    func refusal(
        of size: MemberSize, on nodes: [NodeName], freed: [NodeName: MemberSize] = [:]
    ) async throws -> FlotillaError? {
        Self.refusal(of: size, on: try await facts(about: nodes), freed: freed, sparesOthers: sparesOthers)
    }

    /// Returns the error with which a node would reject a staged member, or `nil` if the member fits.
    ///
    /// - Parameter freed: the size of the member that is deleted first, or `nil` if the old cluster keeps running.
    func refusal(toStage size: MemberSize, on node: NodeName, after freed: MemberSize?) async throws -> FlotillaError? {
        let share: Eligibility.Share = sparesOthers || freed == nil ? .restore : .reserve
        let check = Eligibility(for: .request, size: size, counted: freed ?? .zero, share: share)
        return try await facts(about: [node]).compactMap(check.shortfall).first?.error(on: node)
    }

    /// Reserves capacity for the members of a cluster until `release` is called.
    ///
    /// - Parameters:
    ///   - waits: whether to wait for the other reservations to end if the members don't fit beside them.
    /// - Throws: `FlotillaError` with `noRoom`, which says how much is missing on which node.
    func reserve(
        _ size: MemberSize, for cluster: ClusterName, on nodes: [NodeName], freed: [NodeName: MemberSize] = [:],
        waits: Bool = true
    ) async throws {
        while true {
            // Read the reservations before the nodes, so that a restore that ends in between is not missed.
            let earlier = reserved.withLock { $0 }
            let reported = try await facts(about: nodes)
            let (error, isAlone) = reserved.withLock { reserved in
                let others = earlier.merging(reserved) { $1 }.values
                let nodes = reported.map { node in
                    var node = node
                    node.reserved = others.compactMap { $0[node.name] }.reduce(.zero, +)
                    return node
                }
                let error = Self.refusal(of: size, on: nodes, freed: freed, sparesOthers: sparesOthers)
                if error == nil {
                    reserved[cluster] = nodes.reduce(into: [:]) { $0[$1.name] = size - (freed[$1.name] ?? .zero) }
                }
                return (error, others.isEmpty)
            }
            guard let error else { return }
            if isAlone || !waits { throw error }
            // A part of the reserved data may already be on the nodes and count twice, so check again later.
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    func release(_ cluster: ClusterName) { reserved.withLock { $0[cluster] = nil } }

    /// Returns the error for the first node that lacks capacity.
    static func refusal(
        of size: MemberSize, on nodes: [Eligibility.Node], freed: [NodeName: MemberSize], sparesOthers: Bool
    ) -> FlotillaError? {
        nodes.lazy.compactMap { node in
            let freed = freed[node.name] ?? .zero
            let check = Eligibility(for: .request, size: size, counted: freed, share: .reserve)
            // A member that is no larger than its predecessor takes nothing from other clusters.
            let grows = size.memoryBytes > freed.memoryBytes || size.diskBytes > freed.diskBytes
            let shortfall =
                (sparesOthers && grows ? check.limited(to: .restore).shortfall(on: node) : nil)
                ?? check.shortfall(on: node)
            return shortfall?.error(on: node.name)
        }.first
    }

    private func facts(about nodes: [NodeName]) async throws -> [Eligibility.Node] {
        var all: [Eligibility.Node] = []
        for name in nodes {
            let overview = try await client.firstPageOfOverview(
                at: try site.node(named: name).address, timeout: .seconds(10))
            all.append(Eligibility.Node(capacityOf: overview))
        }
        return all
    }
}

extension Eligibility.Node {
    init(capacityOf overview: NodeOverview) {
        self.init(name: overview.node.name)
        freeCapacity = overview.freeCapacity
        // A node reports no negative free capacity, so compute how much of its reserves the node already uses.
        func value(_ name: String) -> Int { Int(clamping: overview[name] ?? 0) }
        if freeCapacity.disk?.freeBytes == 0, overview["disk_free_bytes"] != nil {
            let (free, reserve) = (value("disk_free_bytes"), value("disk_reserve_bytes"))
            freeCapacity.disk?.freeBytes = min(0, free - reserve)
            freeCapacity.disk?.bytesWithReserve = free - reserve / 2
        }
        if freeCapacity.memory?.freeBytes == 0 {
            freeCapacity.memory?.freeBytes = min(0, value("state_max_bytes") - value("state_bytes"))
        }
    }
}

extension MemberSize {
    init(of member: NodeOverview.Server?) {
        self.init(
            memoryBytes: Int(clamping: member?["state_bytes"] ?? 0),
            diskBytes: Int(clamping: member?["live_bytes"] ?? 0))
    }
}
