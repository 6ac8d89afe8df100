import FlotillaWire

// Cluster deletion. The leader appends a deletion entry, after which no entry is ever applied. Like any entry, the
// deletion entry can be truncated before it is committed, in which case the cluster continues to operate.
extension RaftServer {
    /// On a leader, reserves the index of the entry that deletes the cluster. The caller must append an entry of kind
    /// `endOfLife` at the returned index. From then on, the leader rejects proposals and membership changes.
    ///
    /// - Returns: The index of the entry, or the reason for the rejection. The reason is `ending` if the log already
    ///   contains a deletion entry.
    package mutating func proposeEnd() -> Result<LogIndex, ProposalRefusal> {
        let result = propose(count: 1)
        if case .success(let index) = result { endIndex = index }
        return result
    }

    /// The index of the entry that deletes the cluster, or `nil` if no such entry is known to be committed.
    @inlinable package var committedEnd: LogIndex? { endIndex.flatMap { $0 <= commitIndex ? $0 : nil } }

    /// Handles a trusted report that the cluster was deleted by the committed entry with this index and term.
    ///
    /// If the local log contains that entry, the log is committed through `index` (Log Matching Property, section 5.3).
    /// A leader ignores the report, because it computes the commit index itself.
    ///
    /// - Returns: Whether the local log contains the entry, which is now marked as committed.
    package mutating func confirmEnd(at index: LogIndex, term endTerm: Term) -> Bool {
        guard role != .leader, endIndex == index, logTerms.term(at: index) == endTerm else { return false }
        advanceCommit(to: index)
        deadline = earliestDeadline
        return true
    }

    /// Records `index` as the index of the cluster's deletion entry, if it is among the entries that were just appended
    /// from `first` on.
    mutating func noteEnd(_ index: LogIndex?, from first: LogIndex) {
        guard let index, index >= first, endIndex == nil else { return }
        endIndex = index
    }

    /// Clears `endIndex` if the cluster's deletion entry is among the entries that were truncated from `first` on.
    mutating func forgetEnd(from first: LogIndex) {
        if let end = endIndex, end >= first { endIndex = nil }
    }
}
