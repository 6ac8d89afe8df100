import FlotillaWire
import Foundation
import Testing

@testable import FlotillaArchive
@testable import FlotillaClient

/// Tests which clusters the archiver may leave alone.
@Suite struct FleetChangesTests {
    private let changes = FleetChanges()
    private let node: Hello.Node

    init() throws {
        let address = try MemberReport.sample(1, at: 1).place.address
        node = Hello.Node(
            id: NodeID(high: 1, low: 1), name: try NodeName("n1"), incarnation: Incarnation(1), address: address)
        changes.receive(nil, from: address)
    }

    /// Runs a survey that finds 20 clusters whose logs end at index 5.
    ///
    /// - Parameters:
    ///   - applied: what the last follower of each cluster has applied.
    ///   - meanwhile: runs after the members were asked.
    private func survey(
        applied: LogIndex = 5, silent: [SilentNode] = [], meanwhile: ([ClusterView]) -> Void = { _ in }
    ) throws -> [ClusterView] {
        let moment = changes.beginSurvey()
        let reports = try [.sample(1, at: 5), .sample(2, at: 5), MemberReport.sample(3, at: applied)]
        let views = try (1...20).map { number in
            let row = ClusterPage.Cluster(
                id: ClusterID(high: 1, low: UInt64(number)), name: try ClusterName("c\(number)"), machine: "kv",
                leader: nil, members: reports.map(\.place.id))
            return ClusterView(row, reports: reports, at: .distantPast, moment: moment, previous: nil)
        }
        meanwhile(views)
        let survey = FleetSurvey(clusters: views, answered: [node.name], silent: silent, nodes: [node], moment: moment)
        _ = changes.finish(survey, of: [:])
        return views
    }

    private func report(_ views: some Sequence<ClusterView>) {
        changes.receive(views.map { ChangeList.Cluster(id: $0.id, name: $0.name) }, from: node.address)
    }

    @Test func `a survey asks only about changed clusters, and dates the others by the latest report`() throws {
        let views = try survey()
        let time = Date(timeIntervalSince1970: 100)
        report(views.prefix(1))
        changes.receive([], from: node.address, requestedAt: (.now + .seconds(3_600), time))
        let plan = try #require(changes.plan(for: views))
        #expect(plan.changed == [views[0].name] && plan.unchanged.map(\.id) == views.dropFirst().map(\.id))
        #expect(plan.unchanged.allSatisfy { $0.mark == LogMark(entry: views[1].goal, time: time) })
        #expect(!changes.isUnchanged(views[0]) && changes.isUnchanged(views[1]))
        #expect(try survey().allSatisfy(changes.isUnchanged))
    }

    @Test func `a change that is reported during a survey counts after the survey`() throws {
        let views = try survey { report($0.prefix(1)) }
        #expect(views.filter { !changes.isUnchanged($0) }.map(\.id) == [views[0].id])
    }

    @Test func `a cluster that no survey has found is asked about`() throws {
        let before = ContinuousClock.now
        let views = try survey()
        report(views.prefix(1))
        #expect(changes.plan(for: Array(views.dropFirst()), now: before)?.changed == [views[0].name])
    }

    @Test func `after an interruption, nothing is unchanged until all clusters were listed again`() throws {
        let before = ContinuousClock.now
        let views = try survey()
        let connections = try #require(changes.connections(to: views[0].sources))
        changes.interrupt(node.address)
        #expect(!changes.isUnchanged(views[0]) && changes.connections(to: views[0].sources) == nil)
        report([])
        #expect(!changes.isUnchanged(views[0]) && changes.plan(for: views, now: before) == nil)
        #expect(changes.connections(to: views[0].sources) != connections)
        #expect(changes.plan(for: try survey(), now: before)?.unchanged.count == 20)
    }

    @Test func `all clusters are listed after an old report, a silent node, lagging followers or many changes`() throws
    {
        let before = ContinuousClock.now
        #expect(changes.plan(for: try survey(), now: .now + .seconds(2)) == nil)
        let silent = SilentNode(name: nil, address: node.address, reason: "down")
        #expect(changes.plan(for: try survey(silent: [silent]), now: before) == nil)
        #expect(changes.plan(for: try survey(applied: 4), now: before) == nil)
        let views = try survey()
        report(views.prefix(2))
        #expect(changes.plan(for: views, now: before)?.changed.count == 2)
        report(views.prefix(3))
        #expect(changes.plan(for: views, now: before) == nil)
    }
}
