import FlotillaClient
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaArchive

/// What the archiver concludes from the reports of a cluster's members.
@Suite struct ClusterViewTests {
    private func sources(_ view: ClusterView) -> [String] { view.sources.map(\.id.node.description) }

    @Test func `up-to-date followers are the preferred source, then the leader, then other members`() throws {
        let reports: [MemberReport] = [
            try .sample(1, at: 50), try .sample(2, at: 20), try .sample(3, at: 45), try .sample(4, at: 45, leader: nil),
        ]
        let view = try ClusterView.sample(reports, previous: 40)
        #expect(sources(view) == ["n3", "n1", "n4", "n2"])
        #expect(view.mark?.entry == AppliedEntry(index: 50, term: 3) && view.goal == view.mark?.entry)
        #expect(reports.map { view.isBehind($0.place) } == [false, true, false, true])
        #expect(!view.isSilent(reports[1].place))
        #expect(view.isSilent(try MemberReport.sample(5, at: 0).place))
    }

    @Test func `the report of a deposed leader does not confirm the end of the log`() throws {
        let deposed = try MemberReport.sample(1, at: 50)
        #expect(try ClusterView.sample([deposed]).mark == nil, "the others may have a new leader")
        let candidate = try MemberReport.sample(2, at: 60, term: 4, leader: nil)
        let electing = try ClusterView.sample([deposed, candidate])
        #expect(electing.mark == nil && electing.goal.index == 60 && sources(electing) == ["n2", "n1"])
        let new: [MemberReport] = [
            try .sample(2, at: 70, term: 4, leader: 2), try .sample(3, at: 70, term: 4, leader: 2),
        ]
        let view = try ClusterView.sample([deposed] + new)
        #expect(view.mark?.entry.index == 70 && sources(view) == ["n3", "n2", "n1"])
    }

    @Test func `non-voters do not count towards confirming a leader`() throws {
        var learner = try MemberReport.sample(2, at: 50)
        learner.hasVote = false
        #expect(try ClusterView.sample([.sample(1, at: 50), learner]).mark == nil)
    }
}
