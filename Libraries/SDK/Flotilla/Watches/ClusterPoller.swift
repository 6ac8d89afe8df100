import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

/// Sends the queries by which a client follows a cluster, through elections and lost connections.
struct ClusterPoller<Machine: StateMachine>: Sendable {
    private var cluster: ClusterClient<Machine>
    private var pace = WatchPace()
    private let start = ContinuousClock.now
    private var lastIndex = LogIndex.zero
    /// When the last answer was asked for, if it was a consistent one.
    private(set) var confirmedAt: ContinuousClock.Instant?

    init(of cluster: ClusterClient<Machine>) {
        self.cluster = cluster
        // These queries wait by design, so their times and timeouts would spoil the application's metrics.
        self.cluster.observer = nil
    }

    /// Asks once. Call `note` after each answer.
    ///
    /// - Returns: `nil` if there was no answer, and asking again may help.
    mutating func ask(_ query: Machine.Query) async throws -> Machine.Answer? {
        let step = pace.step
        if step.pause > .zero { try await Task.sleep(for: step.pause) }
        do {
            let sent = ContinuousClock.now
            let result = try await cluster.ask(
                query, consistency: step.consistency, after: step.after, timeout: WatchPace.patience)
            cluster = try await cluster.pinned()
            lastIndex = result.index
            confirmedAt = step.consistency == .consistent ? sent : nil
            return result.answer
        } catch let error as FlotillaError where error.isWorthWaiting {
            pace.failed()
            return nil
        }
    }

    mutating func note(hasNews: Bool, hasMore: Bool = false) {
        pace.answered(at: lastIndex, hasNews: hasNews, hasMore: hasMore, now: .now - start)
        if pace.hasFoundLag { cluster.avoidLaggingMember() }
    }

    /// Asks until there is an answer. Of all pollers of a client that call this for one cluster, only one waits in the node.
    mutating func askSharingTheWait(_ query: Machine.Query) async throws -> Machine.Answer {
        let shared = cluster.identity.map { cluster.client.companion("entries of \($0)") { SharedWait() } }
        let isLookout = pace.step.after == nil ? false : try await shared?.begin(after: lastIndex) ?? false
        var answer: Machine.Answer?
        defer { if isLookout { shared?.end(at: lastIndex, hasFailed: answer == nil && !Task.isCancelled) } }
        while true {
            answer = try await ask(query)
            if let answer { return answer }
        }
    }
}
