import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// The simulator's own record of the processes, links, disks and resource use of the hosts in a healing simulation.
/// None of this information comes from a node's node list, failure detector or capacity estimates.
final class FleetTruth {
    static let second: UInt64 = 1_000_000_000
    /// The longest time that two nodes need to notice that their link has failed or recovered.
    static let noticeTime = 7 * second
    static let largestState = 50 << 20

    private unowned let world: World
    /// The hosts that have joined the fleet and have not failed permanently.
    var hosts: [Int] = []
    /// The node ID of the data directory that the fleet should currently accept for each host.
    var currentDisks: [Int: NodeID] = [:]
    /// The node IDs of the data directories that an operator has replaced with `node rebuild`.
    var replacedDisks: Set<NodeID> = []
    /// The size of each cluster's state, both in memory and on disk.
    var stateBytes: [ClusterID: Int] = [:]

    /// The hosts on which another program uses so much disk space that only a part of the node's reserve is free.
    var fullHosts: Set<Int> = [] { didSet { formerlyFull.formUnion(oldValue) } }
    private var formerlyFull: Set<Int> = []

    /// For each pair of node IDs, the latest period in which both nodes were running and could reach each other.
    private var links: [Set<NodeID>: ClosedRange<UInt64>] = [:]
    /// For each pair of node IDs, the last time at which the two nodes had been connected for at least `noticeTime`.
    private var contacts: [Set<NodeID>: UInt64] = [:]
    private var loads: [Int: (bytes: Int, since: UInt64)] = [:]
    private var starts: [Int: (life: Int, at: UInt64)] = [:]
    private var lastSample: UInt64 = 0

    init(_ world: World) { self.world = world }

    private var now: UInt64 { world.scheduler.now }

    /// The hosts whose nodes are running on the data directories recorded in `currentDisks`.
    var running: [Int] {
        hosts.filter { world.computers[$0].serving != nil && world.computers[$0].lastNodeID == currentDisks[$0] }
    }

    func host(of member: Member) -> Int? { hosts.first { currentDisks[$0] == member.nodeID } }

    /// Records the links and the resource use, and reports the disk usage to the nodes.
    func sample() {
        for host in hosts {
            let computer = world.computers[host]
            guard let process = computer.serving else { continue }
            if currentDisks[host] == nil { currentDisks[host] = process.nodeID }
            if starts[host]?.life != computer.lives { starts[host] = (computer.lives, now) }
            let used = usedBytes(on: host) { _ in true }
            if loads[host]?.bytes != used { loads[host] = (used, now) }
            measureDisk(of: computer)
        }
        let running = running
        for left in running {
            for right in running where left <= right && !world.network.isCut(left, right) {
                let pair = Set([left, right].compactMap { currentDisks[$0] })
                let since = links[pair].flatMap { $0.upperBound == lastSample ? $0.lowerBound : nil } ?? now
                links[pair] = since...now
                if since + Self.noticeTime <= now { contacts[pair] = now }
            }
        }
        lastSample = now
    }

    // MARK: Links

    /// Returns how long two nodes have been continuously connected, or zero if they are not connected.
    func timeLinked(_ left: NodeID, _ right: NodeID) -> UInt64 {
        links[[left, right]].flatMap { $0.upperBound == lastSample ? lastSample - $0.lowerBound : nil } ?? 0
    }

    /// Returns an upper bound on how long either of two nodes has considered the other unreachable.
    func longestSilence(_ left: NodeID, _ right: NodeID) -> UInt64 { now - (contacts[[left, right]] ?? 0) }

    /// Returns a lower bound on how long the process on `host` has been unable to reach the node with ID `disk`.
    func silence(of disk: NodeID, at host: Int) -> UInt64 {
        now - max(links[[world.computers[host].lastNodeID, disk]]?.upperBound ?? now, starts[host]?.at ?? now)
    }

    /// Whether a host has a link to all other hosts.
    func isWellConnected(_ host: Int) -> Bool { !hosts.contains { world.network.isCut(host, $0) } }

    // MARK: Memory and disk space

    private func usedBytes(on host: Int, by counts: (HostedServer) -> Bool) -> Int {
        (world.computers[host].process?.kernel?.hostedServers ?? []).filter(counts)
            .reduce(0) { $0 + stateBytes[$1.creation.clusterID, default: 0] }
    }

    /// Reports the disk usage to a node, as the real runtime does at startup and then periodically.
    func measureDisk(of computer: Computer) {
        let isFull = fullHosts.contains(computer.number)
        guard let size = computer.diskBytes ?? (isFull || formerlyFull.contains(computer.number) ? 1 << 40 : nil) else {
            return
        }
        let written = usedBytes(on: computer.number) { $0.liveBytes > 0 }
        if written > size { world.fail(.bound, "the members on \(computer.name) exceed its disk") }
        guard let kernel = computer.process?.kernel else { return }
        let free = isFull ? min(size - written, kernel.engine.diskReserve / 4 * 3) : size - written
        kernel.engine.measured(SystemReading(disk: (size, free)))
    }

    /// Returns whether the members on a host fit into its memory, but a second copy of the largest state does not. An
    /// application's state machine needs a second copy to install a snapshot, so in this case its member halts, drops
    /// the old state and restarts.
    func lacksMemoryForSnapshot(_ host: Int) -> Bool {
        let used = usedBytes(on: host) { _ in true }
        return world.computers[host].memoryBytes.map { (used..<used + Self.largestState).contains($0 / 32 * 20) }
            ?? false
    }

    /// Returns whether a new member of a cluster fits on a host with a wide margin, and the host's load has been
    /// unchanged for a second.
    func hasAmpleCapacity(_ host: Int, for cluster: ClusterID) -> Bool {
        guard let bytes = stateBytes[cluster] else { return true }
        guard !fullHosts.contains(host), let load = loads[host], load.since + Self.second <= now else { return false }
        let total = load.bytes + bytes
        return world.computers[host].memoryBytes.map { total <= $0 / 32 * 15 } ?? true
            && world.computers[host].diskBytes.map { total + 2 * Self.largestState <= $0 / 2 } ?? true
    }

    /// Returns whether a new member of a cluster would definitely use the host's reserved capacity, which is the upper
    /// half of its memory or the last quarter of its disk.
    func needsReserve(_ host: Int, for cluster: ClusterID) -> Bool {
        guard let bytes = stateBytes[cluster], bytes > 0 else { return false }
        let total = bytes + usedBytes(on: host) { $0.creation.clusterID != cluster && $0.core.leader != nil }
        return world.computers[host].memoryBytes.map { total > $0 / 2 } ?? false
            || world.computers[host].diskBytes.map { total > $0 / 4 * 3 } ?? false
    }

    /// Returns whether a member of a cluster fills a host to more than 80% of its memory for states.
    func exceedsShareOfOptionalMoves(_ host: Int, with cluster: ClusterID) -> Bool {
        guard let bytes = stateBytes[cluster], bytes > 0, let limit = world.computers[host].memoryBytes else {
            return false
        }
        return bytes + usedBytes(on: host) { $0.creation.clusterID != cluster && $0.core.leader != nil } > limit / 5 * 2
    }
}
