import FlotillaWire

/// Chooses the delay and consistency level of the queries with which a client watches a cluster. This type reads no
/// clock and performs no I/O.
///
/// Most queries are local, and wait on any member until that member has applied another entry. A member can be
/// partitioned without noticing, so the client also sends a consistent query every few seconds.
package struct WatchPace: Sendable {
    /// How to send the next query.
    package struct Step: Equatable, Sendable {
        package var pause: Duration
        package var consistency: QueryConsistency
        package var after: AppliedEntry?
    }

    /// The timeout of each query, and the interval between consistent queries.
    package static let timeout = Duration.seconds(5)
    private static let longestPause = Duration.milliseconds(50)

    /// The highest log index at which a query has been answered. Decreases only if recovery from quorum loss truncated
    /// the Raft log.
    private var index = LogIndex.zero
    private var nextCheck = Duration.zero
    /// Whether the last response followed a failed query and had a higher log index than the responses before it. This
    /// suggests that the failed query waited on a lagging member.
    package private(set) var hasFoundLag = false
    private var lastAnswer = Duration.zero
    private var hasFailed = false
    package private(set) var step = Step(pause: .zero, consistency: .consistent)

    package init() {}

    /// Records a successful query and computes the next `step`.
    ///
    /// - Parameters:
    ///   - answered: The log index at which the query was answered.
    ///   - hasNews: Whether the response contained relevant changes. If not, the pause doubles as long as responses
    ///     arrive quickly.
    ///   - hasMore: Whether more results are available without waiting for another entry.
    ///   - now: The time elapsed since an arbitrary fixed instant.
    package mutating func answered(at answered: LogIndex, hasNews: Bool, hasMore: Bool, now: Duration) {
        if step.consistency == .consistent { nextCheck = now + Self.timeout }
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

    /// Records that a query was rejected or timed out. The pause doubles with each failure, up to one second.
    package mutating func failed() {
        step = Step(pause: min(.seconds(1), max(.milliseconds(10), step.pause * 2)), consistency: .consistent)
        hasFailed = true
    }
}
