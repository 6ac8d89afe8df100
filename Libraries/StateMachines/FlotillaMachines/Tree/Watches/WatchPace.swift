import FlotillaWire

/// Decides when and whom a client asks in order to follow a cluster. It reads no clock and sends nothing.
///
/// The usual query waits at any member until that has applied one more entry. A member may be cut off without knowing
/// it, so a consistent query checks it every few seconds.
package struct WatchPace: Sendable {
    /// How to send the next query.
    package struct Step: Equatable, Sendable {
        package var pause: Duration
        package var consistency: QueryConsistency
        package var after: AppliedEntry?
    }

    /// The timeout of each query, and the time between two checks.
    package static let patience = Duration.seconds(5)
    private static let longestPause = Duration.milliseconds(50)

    /// The index of the last answer. It falls only if a shrink has cut the log.
    private var index = LogIndex.zero
    private var nextCheck = Duration.zero
    /// Whether the last answer had entries that a member has failed to show.
    package private(set) var hasFoundLag = false
    private var lastAnswer = Duration.zero
    private var hasFailed = false
    package private(set) var step = Step(pause: .zero, consistency: .consistent)

    package init() {}

    /// - Parameters:
    ///   - hasNews: whether the answer was of any use. If not, the pause doubles while answers come quickly.
    ///   - hasMore: whether the same state has more to tell.
    ///   - now: the time since any fixed moment.
    package mutating func answered(at answered: LogIndex, hasNews: Bool, hasMore: Bool, now: Duration) {
        if step.consistency == .consistent { nextCheck = now + Self.patience }
        hasFoundLag = hasFailed && answered > index
        let isBusy = !hasNews && !hasMore && !hasFailed && now - lastAnswer < step.pause + Self.longestPause * 2
        let pause = isBusy ? min(Self.longestPause, max(.milliseconds(1), step.pause * 2)) : .zero
        index = step.consistency == .consistent ? answered : max(index, answered)
        lastAnswer = now
        hasFailed = false
        guard now < nextCheck else { return step = Step(pause: pause, consistency: .consistent) }
        let entry = AppliedEntry(index: hasMore ? index : index.next)
        step = Step(pause: pause, consistency: .local, after: entry)
    }

    /// The query was refused or has timed out. The pauses grow to a second.
    package mutating func failed() {
        step = Step(pause: min(.seconds(1), max(.milliseconds(10), step.pause * 2)), consistency: .consistent)
        hasFailed = true
    }
}
