import Testing

/// Tests that the soak test's lock and job checkers reject invalid histories, and accept only the anomalies that a
/// failure explains.
@Suite struct SoakCheckerTests {
    private func check(_ history: String) throws {
        var (locks, jobs) = (SoakLockChecker(), SoakJobChecker())
        for event in try history.split(separator: ", ").map({ try SoakEvent($0) }) {
            try locks.check(event)
            try jobs.check(event)
        }
    }

    @Test(arguments: [
        "a begins x 1, b begins x 2",
        "a begins x 1, a begins x 2",
        "a begins x 2, a ends x 2, b begins x 1",
        "a begins x 1, a ends x 1, b suspended, b begins x 1",
        "a begins x 1, b suspended, b begins x 2",
        "a suspended, a recovered, a begins x 1, b begins x 2",
        "a begins x 1, a suspended, b begins x 2, a ends x 1, a returned x 1",
        "a suspended, b begins x 2, a begins x 1, a ends x 1, a returned x 1",
        "a does j 1, a settled j 1, b does j 1, b settled j 1",
        "a does j 1, b does j 1, a settled j 1, b refused j 1",
        "a does i 2, a settled i 2, a does j 2, a refused j 2",
    ])
    func `an invalid history is rejected`(_ history: String) {
        #expect(throws: SoakFailure.self) { try check(history) }
    }

    @Test(arguments: [
        "a begins x 1, b begins y 2, a ends x 1, b begins x 3, a returned x 1",
        "a killed, a begins x 1, b begins x 2",
        "a begins x 1, a killed, b begins x 2",
        "a begins x 1, a suspended, b begins x 2, a ends x 1, a lost x 1",
        "a does j 1, a killed, b does j 1, b settled j 1",
        "a does j 1, a unsettled j 1, b does j 1, b settled j 1",
        "a does j 1, b does j 1, b settled j 1, a refused j 2",
    ])
    func `a history that failures explain is accepted`(_ history: String) throws { try check(history) }
}
