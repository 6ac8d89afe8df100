import FlotillaConsensus
import FlotillaWire

/// A copy of a member's Raft log indexes, terms and applied index. The copy is outdated after any call to
/// `LogHost.step`.
package struct LogPosition {
    let terms: LogTerms
    let epoch: LogEpoch
    let durable: LogIndex
    let durableTerm: Term
    let committed: LogIndex
    let applied: LogIndex
    /// The index of the entry that deletes the cluster, if the log contains such an entry.
    let clusterEnd: LogIndex?
    let isLeader: Bool
    /// Whether the `LogOwner` object that this value describes is obsolete. Either the member has been removed from the
    /// node, or the member was stopped or started and is now represented by a new object.
    let isDeleted: Bool
    /// A small number that identifies the member uniquely on this node.
    let slot: Int

    /// The last compacted index, after which the Raft log begins.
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
