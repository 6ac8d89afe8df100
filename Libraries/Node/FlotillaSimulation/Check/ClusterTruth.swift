import FlotillaWire

/// The checker's authoritative record of one cluster's leaders and log entries, independent of any single member's
/// view.
final class ClusterTruth {
    /// A committed entry.
    struct Line {
        var term: Term
        var checksum: UInt32
        /// The term in which any member first knew the entry to be committed.
        var committedIn: Term
    }

    private struct Place: Hashable {
        var index: UInt64
        var term: UInt64
    }

    /// The committed log from index 1 on.
    private(set) var committed: [Line] = []
    private var campaigned: Set<Term> = []
    private var leaders: [Term: (uid: ServerUID, host: Int)] = [:]
    /// For each index and term: the entry's checksum, and the term of the preceding entry. By the log matching
    /// property, both values must be the same in every log.
    private var entries: [Place: (checksum: UInt32, previous: Term)] = [:]

    /// The timestamps of the cluster's entries.
    var times = EntryTimes()
    /// The index and term of the entry that deleted the cluster, as reported by a node that deleted one of the
    /// cluster's members.
    private var end: (index: LogIndex, term: Term)?

    /// Returns a record for a cluster that starts with this cluster's committed entries through `index`.
    func copy(through index: LogIndex) -> ClusterTruth {
        let copy = ClusterTruth()
        copy.committed = Array(committed.prefix(Int(clamping: index.rawValue)))
        copy.campaigned = campaigned
        return copy
    }

    /// Records that a member was deleted together with its cluster. Some log must contain the cluster's deletion entry
    /// at this index and term, and no other entry may ever be committed at that index.
    func ends(at index: LogIndex, in term: Term, on host: Int) throws(Violation) {
        guard hasEnd(at: index, in: term) else {
            throw Violation(
                .committedIsFinal, "n\(host + 1) deletes a server at \(index) in term \(term), where no cluster ends")
        }
        guard end.map({ $0 == (index, term) }) ?? true, line(at: index).map({ $0.term == term }) ?? true else {
            throw Violation(
                .committedIsFinal, "n\(host + 1) deletes a server at \(index), where something else is committed")
        }
        end = (index, term)
    }

    /// Returns whether any log has contained the cluster's deletion entry (`endOfLife`) at this index and term.
    func hasEnd(at index: LogIndex, in term: Term) -> Bool {
        entries[Place(index: index.rawValue, term: term.rawValue)]?.checksum == Self.endChecksum
    }

    /// Whether the entry that deletes the cluster is committed. `end` is checked too, because a member may be deleted
    /// in the same event-loop turn in which it commits the entry, before the checker sees the commit.
    var hasEnded: Bool { end != nil || committed.contains { $0.checksum == Self.endChecksum } }

    private static let endChecksum = UInt32(EntryKind.endOfLife.rawValue) << 24

    /// Returns whether any member's log has ever contained an entry with this index and term.
    func hasSeen(_ index: LogIndex, _ term: Term) -> Bool {
        entries[Place(index: index.rawValue, term: term.rawValue)] != nil
    }

    /// Returns the entry with this index and term, or `nil` if no member's log has contained such an entry.
    func entry(at index: LogIndex, of term: Term) -> LogLine? {
        entries[Place(index: index.rawValue, term: term.rawValue)].map { LogLine(term: term, checksum: $0.checksum) }
    }

    /// Returns the committed entry at an index.
    func line(at index: LogIndex) -> Line? {
        index > .zero && index <= lastCommitted ? committed[Int(index.rawValue) - 1] : nil
    }

    var lastCommitted: LogIndex { LogIndex(UInt64(committed.count)) }

    /// Records that a member has been a candidate in `term`.
    func campaigns(in term: Term) { campaigned.insert(term) }

    /// Returns whether any member has been a candidate in `term`.
    func hasCampaign(in term: Term) -> Bool { campaigned.contains(term) }

    /// Checks a term that a member has entered. Some member must have been a candidate in that term.
    func enters(_ term: Term, on host: Int) throws(Violation) {
        guard term > .zero, !campaigned.contains(term) else { return }
        throw Violation(.electionSafety, "n\(host + 1) is in term \(term), in which nobody has campaigned")
    }

    /// Records the leader of a term, and checks that the term has no other leader.
    func leads(_ uid: ServerUID, on host: Int, in term: Term) throws(Violation) {
        if let known = leaders[term], known.uid != uid {
            throw Violation(.electionSafety, "n\(known.host + 1) and n\(host + 1) both lead term \(term)")
        }
        leaders[term] = (uid, host)
    }

    /// Returns whether the member on `host` has been the leader in a term after `term`.
    func hasLed(on host: Int, after term: Term) -> Bool {
        leaders.contains { $0.key > term && $0.value.host == host }
    }

    /// Records an entry seen in a member's log, and checks the log matching property.
    func holds(_ entry: LogLine, at index: LogIndex, previous: Term, on host: Int) throws(Violation) {
        let place = Place(index: index.rawValue, term: entry.term.rawValue)
        guard let known = entries[place] else {
            entries[place] = (entry.checksum, previous)
            return
        }
        guard known.checksum == entry.checksum, known.previous == previous else {
            throw Violation(
                .logMatching,
                "the log of n\(host + 1) has another entry \(index) of term \(entry.term), or another before it, "
                    + "than some other log")
        }
    }

    /// Records that a member in `term` considers an entry committed, and checks that no different entry was committed
    /// at that index.
    func commits(_ entry: LogLine, at index: LogIndex, by host: Int, in term: Term) throws(Violation) {
        let position = Int(index.rawValue) - 1
        guard position < committed.count else {
            if let end, end.index == index, end.term != entry.term {
                throw Violation(
                    .committedIsFinal,
                    "n\(host + 1) commits another entry at \(index), where its cluster has ended in term \(end.term)")
            }
            committed.append(Line(term: entry.term, checksum: entry.checksum, committedIn: term))
            return
        }
        let known = committed[position]
        guard known.term == entry.term, known.checksum == entry.checksum else {
            throw Violation(
                .committedIsFinal,
                "n\(host + 1) commits an entry of term \(entry.term) at \(index), where one of term \(known.term) "
                    + "was committed in term \(known.committedIn)")
        }
    }

    /// Checks that a new leader's log has every entry committed in earlier terms (Ongaro and Ousterhout 2014, 5.4).
    func elects(_ log: [LogLine], on host: Int, in term: Term) throws(Violation) {
        for (position, line) in committed.enumerated() where line.committedIn < term {
            guard position < log.count else {
                throw Violation(
                    .leaderCompleteness,
                    "n\(host + 1) leads term \(term) with a log through \(log.count), but \(position + 1) was "
                        + "committed in term \(line.committedIn)")
            }
            guard log[position] != .covered else { continue }
            guard log[position].term == line.term, log[position].checksum == line.checksum else {
                throw Violation(
                    .leaderCompleteness,
                    "n\(host + 1) leads term \(term) with another entry \(position + 1) than was committed in term "
                        + "\(line.committedIn)")
            }
        }
    }
}
