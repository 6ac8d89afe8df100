import FlotillaWire

/// A received `AppendEntries` message, with the metadata of its entries that the consensus algorithm needs.
struct ReceivedEntries {
    var message: AppendEntries
    var terms: [TermRun]
    var configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
    /// The index of the first received entry that deletes the cluster, or `nil` if there is no such entry.
    var endIndex: LogIndex?

    /// Whether the message and its metadata are consistent. A malformed message from another node is dropped.
    ///
    /// The term runs must ascend and cover exactly the received entries, no term may be later than the sender's term,
    /// and the indexes of the configurations and of the deletion entry must lie within the received entries.
    var isWellFormed: Bool {
        let (last, overflow) = message.previousIndex.rawValue.addingReportingOverflow(
            UInt64(clamping: message.count))
        guard message.count >= 0, !overflow, last <= Limits.position, message.previousTerm <= message.term,
            message.previousIndex > .zero || message.previousTerm == .zero
        else { return false }
        return areTermsWellFormed && areConfigurationsWellFormed && isEndAmongThem
    }

    /// Returns the term of the received entry at `index`.
    func term(at index: LogIndex) -> Term? { terms.last { $0.first <= index }?.term }

    private var isEndAmongThem: Bool {
        endIndex.map { $0 > message.previousIndex && $0 <= message.lastIndex } ?? true
    }

    private var areTermsWellFormed: Bool {
        guard message.count > 0 else { return terms.isEmpty }
        guard terms.first?.first == message.previousIndex.next else { return false }
        var termBefore = message.previousTerm
        var indexBefore = message.previousIndex
        for run in terms {
            guard run.first > indexBefore, run.first <= message.lastIndex, run.term >= termBefore,
                run.term <= message.term
            else { return false }
            indexBefore = run.first
            termBefore = run.term
        }
        return true
    }

    private var areConfigurationsWellFormed: Bool {
        var before = message.previousIndex
        for item in configurations {
            guard item.index > before, item.index <= message.lastIndex else { return false }
            before = item.index
        }
        return true
    }
}
