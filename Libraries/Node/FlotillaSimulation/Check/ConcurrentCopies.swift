import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that the leaders on one node never run more than four automatic copies at the same time.
struct ConcurrentCopies {
    private struct Copy {
        weak var leader: HostedServer?
        let term: Term
        let member: ServerUID
        let index: LogIndex
        let began: UInt64

        /// Whether the new member still lacks the entry that added it. Older copies are not counted, because a copy
        /// that has stalled may give up its slot.
        func isUnderWay(at now: UInt64) -> Bool {
            guard let leader, now < began + 4 * FleetTruth.second, leader.core.role == .leader, leader.core.term == term
            else { return false }
            return leader.core.peerOverview.contains { $0.uid == member && $0.match < index }
        }
    }

    private var copies: [NodeName: [Copy]] = [:]

    /// Records that a leader has just added a member on its own.
    mutating func check(copyTo member: ServerUID, by leader: HostedServer, in world: World) throws(Violation) {
        let (node, now) = (leader.creation.id.node, world.scheduler.now)
        let hosted = world.computers.first { $0.name == node }?.process?.kernel?.hostedServers ?? []
        let running = copies[node, default: []].filter { copy in
            copy.isUnderWay(at: now) && hosted.contains { $0 === copy.leader }
        }
        let new = Copy(
            leader: leader, term: leader.core.term, member: member, index: leader.core.configurationIndex, began: now)
        copies[node] = running + [new]
        guard running.count < 4 else {
            throw Violation(.copyLimit, "\(leader.creation.id) begins copy number \(running.count + 1)")
        }
    }
}
