import FlotillaStorage
import FlotillaWire

/// Something that goes wrong, or that an operator does while things go wrong.
package enum Fault: Equatable, Sendable {
    /// The node that a fault hits.
    package enum Target: Equatable, Sendable, CustomStringConvertible {
        case node(Int)
        /// The node that leads the cluster with this number when the fault happens.
        case leader(Int)

        package var description: String {
            switch self {
            case .node(let number): "n\(number + 1)"
            case .leader(let cluster): "the leader of cluster \(cluster)"
            }
        }
    }

    /// A kind of silent damage to a disk.
    package enum Rot: String, Equatable, Sendable, CaseIterable {
        case bitFlip = "a bit flips"
        case lostWrite = "a write was never made"
        case misdirectedWrite = "a write went elsewhere"
        case serverFile = "a bit of a segment or a snapshot flips"
        case badSector = "a sector of a segment or a snapshot can't be read any more"
        case lostSegment = "a segment that a snapshot covers is gone"

        /// The kinds that `FaultDrawer` draws. `LastingFaultDrawer` draws the others.
        static let common: [Rot] = [.bitFlip, .lostWrite, .misdirectedWrite, .serverFile]
    }

    /// A kind of record that the write-ahead log may be about to write.
    package enum Moment: String, Equatable, Sendable, CaseIterable {
        case term = "a term"
        case truncation = "a truncation"
        case entries = "entries"
        case release = "the release of a log file"
    }

    /// The process is killed and started again after a while.
    case kill(Target, downFor: UInt64)
    /// The power fails.
    case powerLoss(Target, downFor: UInt64)
    /// All nodes lose power at once.
    case powerLossOfAll(downFor: UInt64)
    /// The process shuts down cleanly and is started again.
    case restart(Target, downFor: UInt64)
    /// The process is suspended.
    case pause(Target, for: UInt64)
    /// The network blocks some directions between nodes, each given as `[from, to]`.
    case partition([[Int]], for: UInt64)
    /// A node receives nothing, or nothing that it sends arrives.
    case oneWay(Target, hearsNobody: Bool, for: UInt64)
    /// Nothing passes between a node and all others.
    case cutOff(Target, for: UInt64)
    /// The node crashes just as its log writes a record of this kind, which is the worst time.
    case ambush(Target, Moment, losesPower: Bool, downFor: UInt64)
    /// The connections between two nodes break in the middle of a transmission.
    case reset(Int, Int)
    /// Everything from one node to another takes longer.
    case slowLink(from: Int, to: Int, by: UInt64, for: UInt64)
    /// The wall clock jumps.
    case wallJump(Int, by: Int64)
    /// The wall clock jumps, and jumps back after a while.
    case wallLapse(Int, by: Int64, for: UInt64)
    /// The node's clocks run too fast or too slowly. The rate is in thousandths of the right one.
    case clockRate(Int, UInt64, for: UInt64)
    /// The disk is slower by a factor.
    case slowDisk(Target, factor: UInt64, for: UInt64)
    /// The disk does nothing for a while.
    case stalledDisk(Target, for: UInt64)
    /// The disk is full.
    case fullDisk(Int, for: UInt64)
    /// The next sync fails. With `marksClean`, the operating system still treats the data as written.
    case failedSync(Target, marksClean: Bool)
    /// The next write fails.
    case failedWrite(Target)
    /// The process is killed, and the first read after its restart fails.
    case failedRead(Int)
    /// Data on a disk is silently damaged.
    case rot(Int, Rot)
    /// A computer gets an empty disk.
    case wipe(Int)
    /// The operator wants another leader.
    case transfer(cluster: Int, to: Int)
    /// The operator wants an election.
    case election(cluster: Int, at: Int)
    /// The operator adds a member.
    case addMember(cluster: Int, on: Int, MemberRole)
    /// The operator removes the member on a node.
    case removeMember(cluster: Int, on: Int)
    /// The operator moves a member to a node that has none. `member` indexes the members and `to` indexes those nodes,
    /// both modulo their count.
    case moveMember(cluster: Int, member: Int, to: Int)

    /// The operator stops a single server, and starts it again.
    case stopServer(cluster: Int, on: Target, for: UInt64)

    /// Each packet from one node to another gets its own random delay, which may be seconds.
    case lateLink(from: Int, to: Int, upTo: UInt64, for: UInt64)
    /// A share of the operations on servers' files is delayed, by up to seconds.
    case lateFiles(Target, perMille: Int, upTo: UInt64, for: UInt64)
    /// A share of the reads of segments and snapshots fails.
    case refusedReads(Target, perMille: Int, for: UInt64)
    /// A share of the operations on servers' files finds the disk full.
    case fullMoments(Target, perMille: Int, for: UInt64)
    /// The disk has no room for servers' files, but still has room for the write-ahead log.
    case fullServers(Target, for: UInt64)
    /// The leadership of a cluster changes again and again.
    case restlessness(cluster: Int, every: UInt64, for: UInt64)
    /// A node runs without the state machine of a cluster.
    case absentMachine(cluster: Int, on: Int, for: UInt64)
    /// A node runs the oldest version of its state machines.
    case oldCode(Int, for: UInt64)
    /// A fault that `FleetScenario` injects.
    case fleet(FleetFault)

    /// What kind of fault it is, for counting.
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

/// A fault with its time.
package struct PlannedFault: Equatable, Sendable {
    /// The fault's number in the plan. It stays the same when other faults are left out.
    package var number: Int
    /// Nanoseconds since the world began.
    package var time: UInt64
    package var fault: Fault
}

extension PlannedFault: CustomStringConvertible {
    /// Number, time and what happens.
    package var description: String { "\(number): at \(time / 1_000_000) ms, \(fault)" }
}

extension Fault.Moment {
    /// Whether a record is of this kind.
    func isMeant(_ record: WALRecord) -> Bool {
        switch (self, record) {
        case (.term, .hardState), (.truncation, .truncated), (.entries, .entries),
            (.release, .filesReleased):
            true
        default: false
        }
    }
}
