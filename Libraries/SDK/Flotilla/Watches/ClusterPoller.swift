import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

/// Polls a cluster with repeated queries on behalf of a watch, and continues across elections and lost connections.
struct ClusterPoller<Machine: StateMachine>: Sendable {
    private var cluster: ClusterClient<Machine>
    private var pace = WatchPace()
    private let start = ContinuousClock.now
    private var lastIndex = LogIndex.zero
    /// The time at which the last successful query was sent, or `nil` if that query was not linearizable.
    private(set) var confirmedAt: ContinuousClock.Instant?

    init(of cluster: ClusterClient<Machine>) {
        self.cluster = cluster
        // Exclude these queries from the application's metrics. They are long polls, whose durations and timeouts would
        // distort the metrics.
        self.cluster.observer = nil
    }

    /// Sends the query once. The caller must call `note` after each result.
    ///
    /// - Returns: The result, or `nil` after a temporary failure.
    mutating func ask(_ query: Machine.Query) async throws -> Machine.Answer? {
        let step = pace.step
        if step.pause > .zero { try await Task.sleep(for: step.pause) }
        do {
            let sent = ContinuousClock.now
            let result = try await cluster.ask(
                query, consistency: step.consistency, after: step.after, timeout: WatchPace.timeout)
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

    /// Repeats the query until it returns a result. Among a client's pollers that call this method for one cluster,
    /// only one poller long-polls the node, and the others wait locally.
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
