import FlotillaConsensus
import FlotillaWire

/// The progress of a server's consensus and state machine. A call of `LogHost.step` makes the value outdated.
package struct LogPosition {
    let terms: LogTerms
    let epoch: LogEpoch
    let durable: LogIndex
    let durableTerm: Term
    let committed: LogIndex
    let applied: LogIndex
    /// The entry that deletes the cluster, if the log contains such an entry.
    let clusterEnd: LogIndex?
    let isLeader: Bool
    /// Whether the server has been removed from the node, or replaced by another object.
    let isDeleted: Bool
    /// A small number that no other server on the node has.
    let slot: Int

    /// The index after which the Raft log begins.
    var base: LogIndex { terms.baseIndex }
    var last: LogIndex { terms.lastIndex }

    package init(
        terms: LogTerms, epoch: LogEpoch, durable: LogIndex, durableTerm: Term, committed: LogIndex, applied: LogIndex,
        clusterEnd: LogIndex?, isLeader: Bool, isDeleted: Bool, slot: Int
    ) {
        self.terms = terms
        self.epoch = epoch
        self.durable = durable
        self.durableTerm = durableTerm
        self.committed = committed
        self.applied = applied
        self.clusterEnd = clusterEnd
        self.isLeader = isLeader
        self.isDeleted = isDeleted
        self.slot = slot
    }
}
