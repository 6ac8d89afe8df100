import FlotillaClient
import FlotillaWire
import Foundation
import Synchronization

/// Knows which clusters have not changed since a survey saw them, so that the archiver can leave those clusters alone.
///
/// Every node is asked twice a second which of its members have changed. A cluster counts as unchanged only while its
/// nodes report without interruption. In any other case, the archiver asks the members themselves.
final class FleetChanges: Sendable {
    /// How often each node is asked.
    static let interval = Duration.milliseconds(500)
    /// The age at which a node's latest report no longer shows the present state.
    private static let reportLifetime = Duration.seconds(2)
    private static let timeout = Duration.seconds(5)

    /// A logical time, which orders surveys and reports.
    typealias Moment = UInt64

    /// The part of the fleet that a survey must ask about.
    struct Plan {
        /// The clusters that need no request, with their marks moved to the time of the nodes' latest reports.
        var unchanged: [ClusterView]
        var changed: Set<ClusterName>
        /// The nodes whose reports justify the plan. It holds only if exactly these nodes respond to the survey.
        var nodes: Set<NodeName>
    }

    /// An uninterrupted series of reports from one node.
    private struct Series {
        let start: Moment
        /// When the latest report was requested.
        var latest: (instant: ContinuousClock.Instant, date: Date)
    }

    private struct State {
        var clock: Moment = 0
        /// The nodes that the last finished survey found, and the nodes for which `poll` runs.
        var nodes: Set<Hello.Node> = []
        var polled: Set<Hello.Node> = []
        var series: [NodeAddress: Series] = [:]
        /// The clusters that have changed since the last finished survey began, each with its latest report.
        var changes: [ClusterID: (name: ClusterName, at: Moment)] = [:]
        /// The beginning of the last finished survey, if all nodes responded to it.
        var completeSurvey: Moment?
        var clusters: [ClusterID: FollowedCluster] = [:]

        mutating func tick() -> Moment {
            clock += 1
            return clock
        }

        func isUnchanged(_ view: ClusterView) -> Bool {
            view.mark != nil && changes[view.id]?.at ?? 0 < view.moment
                && view.sources.allSatisfy { series[$0.address]?.start ?? .max < view.moment }
        }
    }

    private let wanted: Set<ClusterName>?
    private let state = Mutex(State())

    /// - Parameter wanted: the names of the clusters to archive; `nil` for all.
    init(wanted: Set<ClusterName>? = nil) { self.wanted = wanted }

    // MARK: Questions

    /// Returns whether the cluster had a confirmed leader in `view`, and no member has changed since then.
    func isUnchanged(_ view: ClusterView) -> Bool { state.withLock { $0.isUnchanged(view) } }

    /// Identifies the connections to the nodes of `members`. While the result stays the same, those nodes renew the
    /// archiver's holds on Raft logs.
    ///
    /// - Returns: `nil` if one of the nodes does not report changes.
    func connections(to members: [ServerPlace]) -> [Moment]? {
        let starts = state.withLock { state in members.compactMap { state.series[$0.address]?.start } }
        return starts.count == members.count ? starts : nil
    }

    // MARK: Surveys

    /// Returns the moment of a survey that begins now.
    func beginSurvey() -> Moment { state.withLock { $0.tick() } }

    /// Decides which of the clusters in `known` a survey can skip.
    ///
    /// - Returns: `nil` if the survey must list all clusters, because a change may have gone unreported, or because so
    ///   many clusters have changed that one list is cheaper than separate requests.
    func plan(for known: [ClusterView], now: ContinuousClock.Instant = .now) -> Plan? {
        state.withLock { state in
            let series = state.nodes.compactMap { state.series[$0.address] }
            guard let previous = state.completeSurvey, series.count == state.nodes.count,
                series.allSatisfy({ $0.start < previous && now - $0.latest.instant < Self.reportLifetime }),
                let time = series.map(\.latest.date).min()
            else { return nil }
            var plan = Plan(
                unchanged: [], changed: Set(state.changes.values.map(\.name)), nodes: Set(state.nodes.map(\.name)))
            plan.changed.formUnion(known.filter { !$0.isSettled || !state.isUnchanged($0) }.map(\.name))
            guard plan.changed.count * 10 <= known.count else { return nil }
            plan.unchanged = known.filter { !plan.changed.contains($0.name) }.map { $0.confirmed(at: time) }
            return plan
        }
    }

    /// Forgets the changes that a survey has seen. Must be called after `clusters` have received the survey's views.
    ///
    /// - Returns: the nodes for which the caller must run `poll`.
    func finish(_ survey: FleetSurvey, of clusters: [ClusterID: FollowedCluster]) -> Set<Hello.Node> {
        state.withLock { state in
            state.nodes = Set(survey.nodes)
            defer { state.polled.formUnion(state.nodes) }
            state.changes = state.changes.filter { $0.value.at > survey.moment }
            state.completeSurvey = survey.silent.isEmpty ? survey.moment : nil
            state.clusters = clusters
            return state.nodes.subtracting(state.polled)
        }
    }

    // MARK: Reports

    /// Asks a node for its changes, until a survey no longer finds the node or the task is cancelled.
    func poll(_ node: Hello.Node, with client: FlotillaClient) async throws {
        var number: UInt64? = 0
        defer { interrupt(node.address) }
        while keepsPolling(node) {
            let next = ContinuousClock.now + Self.interval
            if let last = number { number = await ask(node.address, after: last, client) }
            // Poll, because a node finds changes by comparison, which keeps that work off the path of commands.
            try await Task.sleep(until: next)
        }
    }

    private func keepsPolling(_ node: Hello.Node) -> Bool {
        state.withLock { state in
            if !state.nodes.contains(node) { state.polled.remove(node) }
            return state.polled.contains(node)
        }
    }

    /// Asks a node once, and returns the number for the next request; `nil` if the node's release cannot list changes.
    private func ask(_ address: NodeAddress, after number: UInt64, _ client: FlotillaClient) async -> UInt64? {
        let time = (instant: ContinuousClock.now, date: Date.now)
        do {
            let list = try await client.changes(at: address, after: number, timeout: Self.timeout)
            receive(list.clusters, from: address, requestedAt: time)
            return list.number
        } catch {
            // The error needs no report: surveys report unresponsive nodes, and the members are now asked directly.
            interrupt(address)
            return (error as? FlotillaError)?.code == .unsupported ? nil : number
        }
    }

    /// Records a node's report, and wakes the changed clusters.
    ///
    /// - Parameter changed: `nil` if the node cannot tell what has changed.
    func receive(
        _ changed: [ChangeList.Cluster]?, from address: NodeAddress,
        requestedAt time: (instant: ContinuousClock.Instant, date: Date) = (.now, .now)
    ) {
        if changed == nil { interrupt(address) }
        let woken = state.withLock { state in
            let now = state.tick()
            state.series[address] = Series(start: state.series[address]?.start ?? now, latest: time)
            let relevant = (changed ?? []).filter { wanted?.contains($0.name) ?? true }
            for cluster in relevant { state.changes[cluster.id] = (cluster.name, now) }
            return relevant.compactMap { state.clusters[$0.id] }
        }
        for cluster in woken { cluster.wakeLogTasks() }
    }

    /// Ends a node's series of reports, and wakes all clusters, because any of them may now change unnoticed.
    func interrupt(_ address: NodeAddress) {
        let woken = state.withLock { $0.series.removeValue(forKey: address) == nil ? [:] : $0.clusters }
        for cluster in woken.values { cluster.wakeLogTasks() }
    }
}
