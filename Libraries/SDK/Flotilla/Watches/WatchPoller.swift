import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import ServiceLifecycle

/// Sends the queries by which a client follows a cluster, through elections and lost connections.
struct WatchPoller<Machine: StateMachine>: Sendable {
    private var cluster: ClusterClient<Machine>
    private var pace = WatchPace()
    private let start = ContinuousClock.now
    private var lastIndex = LogIndex.zero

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
            let result = try await cluster.ask(
                query, consistency: step.consistency, after: step.after, timeout: WatchPace.patience)
            cluster = try await cluster.pinned()
            lastIndex = result.index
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

extension FlotillaError {
    /// Whether a call without a deadline retries.
    var isWorthWaiting: Bool {
        mayPass && ![.forbidden, .ambiguousName, .tooLarge, .compacted, .refused, .internalError].contains(code)
    }
}

/// Repeats a call for as long as its cluster is out of reach.
package nonisolated(nonsending) func persistently<Value>(
    _ call: nonisolated(nonsending) () async throws -> Value
) async throws -> Value {
    while true {
        do { return try await call() } catch let error as FlotillaError where error.isWorthWaiting {
            // A back-off, since some errors come at once.
            try await Task.sleep(for: .milliseconds(250))
        }
    }
}

/// Runs work, and cancels it at a graceful shutdown. It returns `nil` then.
func untilGracefulShutdown<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value?
{
    do { return try await cancelWhenGracefulShutdown(work) } catch is CancellationError
        where Task.isShuttingDownGracefully && !Task.isCancelled
    {
        return nil
    }
}
