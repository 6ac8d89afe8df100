import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that no cluster elects its first leader while a responsive node hosts a different cluster with the same name.
///
/// A node is responsive if the new leader's node considered it up during the whole campaign, and the campaign was too
/// short for a request to time out.
struct FirstElections {
    /// The host and cluster of a member that uses a cluster name, and the time at which the member started.
    private struct Holder {
        var host: Int
        var cluster: ClusterID
        var since: UInt64
    }

    /// The members that use each cluster name.
    private var holders: [String: [Holder]] = [:]
    /// For each host, the time since which it has considered each peer to be up.
    private var upSince: [Int: [NodeName: UInt64]] = [:]
    /// The time at which each member began its latest pre-vote. Recorded only until the member's cluster has its first
    /// leader.
    private var campaigns: [ServerUID: UInt64] = [:]
    private var led: Set<ClusterID> = []
    /// The clusters that were started in a mode other than `.private`. Their names must be unique even if they have
    /// only one member.
    private var publicSingles: Set<ClusterID> = []

    /// Whether a cluster has had a leader.
    func wasLed(_ cluster: ClusterID) -> Bool { led.contains(cluster) }

    /// Records the mode of an operator's request to start a cluster.
    mutating func note(_ request: ClientRequest.StartCluster) {
        if request.mode ?? .private != .private { publicSingles.insert(request.cluster) }
    }

    /// Records that a node has started a member, or has seen a peer go up or down.
    mutating func note(_ event: KernelEvent, on host: Int, at time: UInt64) {
        switch event {
        case .engine(.peerUp(let name, _)): upSince[host, default: [:]][name] = time
        case .engine(.peerDown(let name, _)): upSince[host]?[name] = nil
        case .engine(.serverStarted(let server, let cluster)):
            holders[server.name]?.removeAll { $0.host == host && $0.cluster == cluster }
            holders[server.name, default: []].append(Holder(host: host, cluster: cluster, since: time))
        default: break
        }
    }

    /// Discards a host's view of which peers are up. Called when the host's process exits.
    mutating func forget(_ host: Int) { upSince[host] = nil }

    /// If the member has become its cluster's first leader, checks that the cluster's name is unique. Called when a
    /// member's role or term has changed.
    mutating func check(_ server: HostedServer, on host: Int, in world: World) throws(Violation) {
        let (creation, now) = (server.creation, world.scheduler.now)
        guard !led.contains(creation.clusterID) else { return }
        if server.core.role == .preCandidate { campaigns[server.uid] = now }
        guard server.core.role == .leader else { return }
        led.insert(creation.clusterID)
        let isPrivate = creation.initial.members.count == 1 && !publicSingles.contains(creation.clusterID)
        // Skip the check for a unique name in two cases. A private store (a single-member cluster started in `.private`
        // mode) may share its name. A leader that `server shrink` created has held no election, and is recognized by
        // its very high term.
        guard !isPrivate, server.core.term.rawValue < RaftServer.termsSkipped, let began = campaigns[server.uid] else {
            return
        }
        // Double the duration of the election campaign before comparing it with the time after which a node considers a
        // silent peer down, because the node's simulated clock may run at double speed.
        let isShort = 2 * (now - began) < world.plan.options.kernelConfiguration.suspicionCeiling.wholeNanoseconds
        for holder in holders[creation.id.name] ?? [] where holder.cluster != creation.clusterID && holder.since < began
        {
            let other = world.computers[holder.host]
            let answers = holder.host == host || isShort && upSince[host]?[other.name] ?? .max < began
            guard answers, other.serving?.kernel?.holdsName(for: holder.cluster) == true else { continue }
            throw Violation(
                .uniqueName,
                "\(creation.id) becomes the first leader while \(other.name) holds the name for another cluster")
        }
    }
}

extension Kernel {
    /// Returns whether this node has a running, stopped or `lost` member of the cluster. A member that is staged,
    /// has been removed, or has committed its cluster's deletion does not count.
    fileprivate func holdsName(for cluster: ClusterID) -> Bool {
        guard let server = hostedServers.first(where: { $0.creation.clusterID == cluster }) else {
            return engine.hasAnything(of: cluster)
        }
        return !server.core.isRemoved && server.core.committedEnd == nil && !server.isHidden
    }
}
