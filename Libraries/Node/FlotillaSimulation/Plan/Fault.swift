import FlotillaStorage
import FlotillaWire

/// A fault that the simulator injects, or an operator action that it performs during the fault phase.
package enum Fault: Equatable, Sendable {
    /// The node that a fault affects.
    package enum Target: Equatable, Sendable, CustomStringConvertible {
        case node(Int)
        /// The node that hosts the leader of the cluster with this number at the time of the fault.
        case leader(Int)

        package var description: String {
            switch self {
            case .node(let number): "n\(number + 1)"
            case .leader(let cluster): "the leader of cluster \(cluster)"
            }
        }
    }

    /// A kind of silent disk corruption.
    package enum Rot: String, Equatable, Sendable, CaseIterable {
        case bitFlip = "a bit flips"
        case lostWrite = "a write was never made"
        case misdirectedWrite = "a write went elsewhere"
        case serverFile = "a bit of a segment or a snapshot flips"
        case badSector = "a sector of a segment or a snapshot can't be read any more"
        case lostSegment = "a segment that a snapshot covers is gone"

        /// The kinds that `FaultDrawer` generates. `LastingFaultDrawer` generates the remaining kinds.
        static let common: [Rot] = [.bitFlip, .lostWrite, .misdirectedWrite, .serverFile]
    }

    /// A kind of write-ahead log record whose write triggers an `ambush` crash.
    package enum Moment: String, Equatable, Sendable, CaseIterable {
        case term = "a term"
        case truncation = "a truncation"
        case entries = "entries"
        case release = "the release of a log file"
    }

    /// The process is killed, and is restarted after `downFor` nanoseconds.
    case kill(Target, downFor: UInt64)
    /// The host loses power for `downFor` nanoseconds.
    case powerLoss(Target, downFor: UInt64)
    /// All hosts lose power at the same time.
    case powerLossOfAll(downFor: UInt64)
    /// The process shuts down cleanly and is started again.
    case restart(Target, downFor: UInt64)
    /// The process is suspended.
    case pause(Target, for: UInt64)
    /// The network blocks some directions between nodes, each given as `[from, to]`.
    case partition([[Int]], for: UInt64)
    /// A one-way partition. The node receives no traffic if `hearsNobody` is `true`, and otherwise none of its outgoing
    /// traffic arrives.
    case oneWay(Target, hearsNobody: Bool, for: UInt64)
    /// The node is partitioned from all other nodes, in both directions.
    case cutOff(Target, for: UInt64)
    /// The node crashes while its write-ahead log is writing a record of the given kind.
    case ambush(Target, Moment, losesPower: Bool, downFor: UInt64)
    /// The connections between two nodes break in the middle of a transmission.
    case reset(Int, Int)
    /// All traffic from one node to another is delayed by a fixed time.
    case slowLink(from: Int, to: Int, by: UInt64, for: UInt64)
    /// A node's wall clock jumps by the given number of nanoseconds.
    case wallJump(Int, by: Int64)
    /// A node's wall clock jumps, and jumps back after the given duration.
    case wallLapse(Int, by: Int64, for: UInt64)
    /// A node's clocks run too fast or too slowly. The rate is in thousandths of the correct rate.
    case clockRate(Int, UInt64, for: UInt64)
    /// Every operation on the node's disk takes `factor` times as long.
    case slowDisk(Target, factor: UInt64, for: UInt64)
    /// The node's disk completes no operations for the given duration.
    case stalledDisk(Target, for: UInt64)
    /// The disk is full.
    case fullDisk(Int, for: UInt64)
    /// The next fsync fails. If `marksClean` is `true`, the operating system still treats the data as written.
    case failedSync(Target, marksClean: Bool)
    /// The next write fails.
    case failedWrite(Target)
    /// The process is killed, and the first read after its restart fails.
    case failedRead(Int)
    /// Data on a node's disk is silently corrupted.
    case rot(Int, Rot)
    /// A host's disk is replaced by an empty disk.
    case wipe(Int)
    /// The operator transfers a cluster's leadership to the member on the given node.
    case transfer(cluster: Int, to: Int)
    /// The operator triggers an election on the cluster's member on the given node.
    case election(cluster: Int, at: Int)
    /// The operator adds a member.
    case addMember(cluster: Int, on: Int, MemberRole)
    /// The operator removes the member on a node.
    case removeMember(cluster: Int, on: Int)
    /// The operator moves a member to a node that has no member of the cluster. `member` is an index into the members,
    /// and `to` is an index into the eligible nodes, each taken modulo the count.
    case moveMember(cluster: Int, member: Int, to: Int)

    /// The operator stops a single member, and restarts it after the given duration.
    case stopServer(cluster: Int, on: Target, for: UInt64)

    /// Each packet from one node to another gets its own random delay, which may be seconds.
    case lateLink(from: Int, to: Int, upTo: UInt64, for: UInt64)
    /// A fraction of the operations on members' segment and snapshot files is delayed, possibly by seconds.
    case lateFiles(Target, perMille: Int, upTo: UInt64, for: UInt64)
    /// A fraction of the reads of segments and snapshots fails.
    case refusedReads(Target, perMille: Int, for: UInt64)
    /// A fraction of the operations on members' segment and snapshot files fails with ENOSPC.
    case fullMoments(Target, perMille: Int, for: UInt64)
    /// The disk has no space for members' segment and snapshot files, but still has space for the write-ahead log.
    case fullServers(Target, for: UInt64)
    /// A cluster's leader is changed repeatedly, by leadership transfers and triggered elections.
    case restlessness(cluster: Int, every: UInt64, for: UInt64)
    /// A node runs without the state machine of a cluster.
    case absentMachine(cluster: Int, on: Int, for: UInt64)
    /// A node runs the oldest version of its state machines.
    case oldCode(Int, for: UInt64)
    /// A fault that `FleetScenario` injects.
    case fleet(FleetFault)

    /// The name of the fault's kind, under which the report counts the fault.
    package var kind: String {
        switch self {
        case .kill: "kill"
        case .powerLoss: "power loss"
        case .powerLossOfAll: "power loss of all"
        case .restart: "restart"
        case .pause: "pause"
        case .partition: "partition"
        case .oneWay: "one-way partition"
        case .cutOff: "cut-off node"
        case .ambush: "crash in a write"
        case .reset: "connection reset"
        case .slowLink: "slow link"
        case .wallJump: "wall clock jump"
        case .wallLapse: "wall clock wrong for a while"
        case .clockRate: "clock drift"
        case .slowDisk: "slow disk"
        case .stalledDisk: "stalled disk"
        case .fullDisk: "full disk"
        case .failedSync: "failed sync"
        case .failedWrite: "failed write"
        case .failedRead: "failed read"
        case .rot: "rot"
        case .wipe: "wipe"
        case .transfer: "leadership transfer"
        case .election: "triggered election"
        case .addMember: "member added"
        case .removeMember: "member removed"
        case .moveMember: "move of a member"
        case .stopServer: "stopped server"
        case .lateLink: "late link"
        case .lateFiles: "late operations on servers' files"
        case .refusedReads: "refused reads"
        case .fullMoments: "moments without room"
        case .fullServers: "no room for servers' files"
        case .restlessness: "restless leadership"
        case .absentMachine: "absent machine"
        case .oldCode: "old code"
        case .fleet(let fault): fault.rawValue
        }
    }
}

/// A fault and the time at which the simulator injects it.
package struct PlannedFault: Equatable, Sendable {
    /// The fault's number in the plan. It stays the same when other faults are left out.
    package var number: Int
    /// The time of the fault, in nanoseconds since the start of the fault phase.
    package var time: UInt64
    package var fault: Fault
}

extension PlannedFault: CustomStringConvertible {
    /// The fault's number, time and description.
    package var description: String { "\(number): at \(time / 1_000_000) ms, \(fault)" }
}

extension Fault.Moment {
    /// Returns whether a write-ahead log record is of this kind.
    func isMeant(_ record: WALRecord) -> Bool {
        switch (self, record) {
        case (.term, .hardState), (.truncation, .truncated), (.entries, .entries),
            (.release, .filesReleased):
            true
        default: false
        }
    }
}
