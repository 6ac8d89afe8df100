import FlotillaWire

/// Tracks how much of a member's log is durable, allowing for durability notices that were issued before a truncation.
///
/// A notice reports that appended entries are on disk through some index. If the log has since been truncated and has
/// grown again, those indexes hold different entries, which the notice must not confirm. Each truncation therefore
/// increments a counter, the *epoch*, and each notice carries the epoch of its write. A notice from an earlier epoch
/// confirms only the entries that no later truncation has removed.
@usableFromInline
package struct DurableLog: Hashable, Sendable {
    private struct Truncation: Hashable, Sendable {
        var epoch: LogEpoch
        var from: LogIndex
    }

    /// The maximum number of truncations that are tracked. A durability notice that predates a truncation that is no
    /// longer tracked is ignored.
    private static let truncationsMax = 64

    /// The epoch with which new appends are labelled. Each truncation of the log increments the epoch.
    @usableFromInline package private(set) var epoch: LogEpoch = .zero
    /// The log is durable through this index.
    @usableFromInline package private(set) var index: LogIndex
    /// Past truncations, in ascending order of both epoch and index. A new truncation replaces the earlier truncations
    /// at or after its index.
    private var truncations: [Truncation] = []
    private var oldestKnownEpoch: LogEpoch = .zero

    /// Creates a tracker for a log that is durable through `index`.
    ///
    /// - Parameter epoch: The initial epoch. Durability notices from earlier epochs are ignored, because they belong to
    ///   an earlier run of the member in this process.
    package init(index: LogIndex, epoch: LogEpoch = .zero) {
        self.index = index
        self.epoch = epoch
        oldestKnownEpoch = epoch
    }

    /// Records that the entries from this index on were removed.
    package mutating func truncate(from: LogIndex) {
        precondition(from > .zero, "a truncation from index 0")
        epoch = epoch.next
        index = min(index, from.previous)
        while let last = truncations.last, last.from >= from { truncations.removeLast() }
        truncations.append(Truncation(epoch: epoch, from: from))
        if truncations.count > Self.truncationsMax {
            oldestKnownEpoch = truncations.removeFirst().epoch
        }
    }

    /// Records that a durable snapshot covers the log through an index.
    package mutating func cover(through: LogIndex) { index = max(index, through) }

    /// Records that a durable snapshot has replaced the whole log.
    package mutating func reset(to snapshot: LogIndex) {
        truncate(from: LogIndex(1))
        index = snapshot
    }

    /// Handles a notice that the entries appended in `noticeEpoch` are durable through an index.
    ///
    /// - Returns: whether more of the log is durable than before.
    package mutating func confirm(epoch noticeEpoch: LogEpoch, through: LogIndex) -> Bool {
        precondition(noticeEpoch <= epoch, "a durable notice of epoch \(noticeEpoch) before that epoch, \(epoch)")
        guard noticeEpoch >= oldestKnownEpoch else { return false }
        var confirmed = through
        if let later = truncations.first(where: { $0.epoch > noticeEpoch }) {
            confirmed = min(confirmed, later.from.previous)
        }
        guard confirmed > index else { return false }
        index = confirmed
        return true
    }
}
