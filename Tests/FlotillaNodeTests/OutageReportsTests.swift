import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaNode

@Suite(.realTime) struct OutageReportsTests {
    @Test func `a node that can't be reached is reported after five seconds, then once a minute`() throws {
        var reports = OutageReports()
        let (node, other) = (try NodeName("n2"), try NodeName("n3"))
        let start = ContinuousClock.now
        func reported(_ name: NodeName, _ seconds: Range<Int>) -> [Int] {
            seconds.filter { reports.connectFailed(to: name, at: start + .seconds($0)) == .seconds($0) }
        }
        #expect(reported(node, 0..<130) == [5, 65, 125])
        reports.isUp(node)
        #expect(reported(node, 130..<200) == [], "it has connected by itself")
        reports.isDown(node)
        #expect(reports.connectFailed(to: node, at: start + .seconds(200)) == nil)
        #expect(reports.connectFailed(to: node, at: start + .seconds(205)) == .seconds(5))
        #expect(reports.connectFailed(to: other, at: start + .seconds(205)) == nil)
    }
}
