import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// What the simulator knows about the hosts of a healing fleet: their processes, links, disks and resource use. Nothing
/// here comes from a node's roster, failure detector or capacity estimates.
final class FleetTruth {
    static let second: UInt64 = 1_000_000_000
    /// The longest time that two nodes need to notice that their link has failed or returned.
    static let noticeTime = 7 * second
    static let largestState = 50 << 20

    private unowned let world: World
    /// The hosts that have joined the fleet and are not lost.
    var hosts: [Int] = []
    /// The disk that each host's name stands for.
    var currentDisks: [Int: NodeID] = [:]
    /// The disks that an operator has written off.
    var replacedDisks: Set<NodeID> = []
    /// The size of each cluster's state, both in memory and on disk.
    var stateBytes: [ClusterID: Int] = [:]

    /// For each pair of disks, the latest period in which both were running and had a link.
    private var links: [Set<NodeID>: ClosedRange<UInt64>] = [:]
    /// The end of the latest such period that lasted for `noticeTime`.
    private var contacts: [Set<NodeID>: UInt64] = [:]
    private var loads: [Int: (bytes: Int, since: UInt64)] = [:]
    private var starts: [Int: (life: Int, at: UInt64)] = [:]
    private var lastSample: UInt64 = 0

    init(_ world: World) { self.world = world }

    private var now: UInt64 { world.scheduler.now }

    /// The hosts whose nodes run on their current disks.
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

    /// For how long two disks have had a link; zero if they have none.
    func timeLinked(_ left: NodeID, _ right: NodeID) -> UInt64 {
        links[[left, right]].flatMap { $0.upperBound == lastSample ? lastSample - $0.lowerBound : nil } ?? 0
    }

    /// The longest time for which two nodes may have missed each other.
    func longestSilence(_ left: NodeID, _ right: NodeID) -> UInt64 { now - (contacts[[left, right]] ?? 0) }

    /// The time for which the process on a host has certainly had no link to a disk.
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

    /// Reports the disk usage to a node, as its runtime does at the start and then periodically.
    func measureDisk(of computer: Computer) {
        guard let size = computer.diskBytes else { return }
        let written = usedBytes(on: computer.number) { $0.liveBytes > 0 }
        if written > size { world.fail(.bound, "the members on \(computer.name) exceed its disk") }
        computer.process?.kernel?.measured(SystemReading(disk: (size, size - written)))
    }

    /// Whether the members on a host fit into its memory, but a second copy of the largest state does not. An application's
    /// state machine needs that copy to install a snapshot, so its member then halts, drops the old state and restarts.
    func lacksMemoryForSnapshot(_ host: Int) -> Bool {
        let used = usedBytes(on: host) { _ in true }
        return world.computers[host].memoryBytes.map { (used..<used + Self.largestState).contains($0 / 32 * 20) }
            ?? false
    }

    /// Whether a new member of a cluster fits on a host with a wide margin, and has done so for a second.
    func hasAmpleCapacity(_ host: Int, for cluster: ClusterID) -> Bool {
        guard let bytes = stateBytes[cluster] else { return true }
        guard let load = loads[host], load.since + Self.second <= now else { return false }
        let total = load.bytes + bytes
        return world.computers[host].memoryBytes.map { total <= $0 / 32 * 15 } ?? true
            && world.computers[host].diskBytes.map { total + 2 * Self.largestState <= $0 / 2 } ?? true
    }

    /// Whether a new member of a cluster certainly takes a host into its reserve.
    func needsReserve(_ host: Int, for cluster: ClusterID) -> Bool {
        guard let bytes = stateBytes[cluster], bytes > 0 else { return false }
        let total = bytes + usedBytes(on: host) { $0.creation.clusterID != cluster && $0.core.leader != nil }
        return world.computers[host].memoryBytes.map { total > $0 / 2 } ?? false
            || world.computers[host].diskBytes.map { total > $0 / 4 * 3 } ?? false
    }
}
