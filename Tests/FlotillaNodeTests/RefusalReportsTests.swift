import TestSupport
import Testing

@testable import FlotillaNode

@Suite(.realTime) struct RefusalReportsTests {
    @Test func `connections that are refused again and again are reported once a minute for each reason`() {
        var reports = RefusalReports()
        let start = ContinuousClock.now
        var logged: [Int: Int] = [:]
        for second in 0..<130 {
            if let count = reports.refused("an old copy", at: start + .seconds(second)) { logged[second] = count }
        }
        #expect(logged == [0: 0, 60: 59, 120: 59])
        #expect(reports.refused("another name", at: start + .seconds(130)) == 0)
    }

    @Test func `refusals with many distinct reasons are rate-limited together, and all of them are counted`() {
        var reports = RefusalReports()
        let start = ContinuousClock.now
        for number in 0..<RefusalReports.limit { #expect(reports.refused("reason \(number)", at: start) == 0) }
        var logged: [Int] = []
        for number in RefusalReports.limit..<1_000 where reports.refused("reason \(number)", at: start) != nil {
            logged.append(number)
        }
        #expect(logged == [RefusalReports.limit])
        #expect(reports.refused("reason 0", at: start) == nil)
        #expect(reports.refused("another", at: start + .seconds(1)) == 999 - RefusalReports.limit)
        #expect(reports.refused("reason 999", at: start + .seconds(60)) == 0)
        #expect(reports.refused("reason 999", at: start + .seconds(61)) == nil, "there is room again")
    }
}
