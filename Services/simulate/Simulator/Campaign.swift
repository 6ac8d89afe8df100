import FlotillaSimulation
import Foundation
import Synchronization

/// Runs the simulations of many seeds in parallel. Each simulation runs on one thread.
final class Campaign: Sendable {
    /// A seed whose simulation failed, and the violation that it found.
    struct Failure: Sendable {
        var seed: UInt64
        var violation: Violation
    }

    private struct State {
        var next: UInt64
        var running = 0
        var report = Report()
        var failures: [Failure] = []
        /// The trace hashes by seed. Filled only if `keepsHashes` is set.
        var hashes: [UInt64: UInt64] = [:]
    }

    private let seeds: SeedRange
    private let scenario: Scenario.Kind?
    private let failuresMax: Int
    private let keepsHashes: Bool
    private let failed: @Sendable (_ seed: UInt64, Violation) -> Void
    private let state: Mutex<State>

    /// Creates a campaign that has not started yet.
    ///
    /// - Parameters:
    ///   - scenario: The only kind of scripted scenario that the simulations run, or `nil` for any kind.
    ///   - failuresMax: The number of failures after which no further seed is started.
    ///   - failed: Called immediately for each failure, on any thread.
    init(
        _ seeds: SeedRange, scenario: Scenario.Kind?, failuresMax: Int, keepsHashes: Bool,
        failed: @escaping @Sendable (_ seed: UInt64, Violation) -> Void
    ) {
        self.failed = failed
        self.seeds = seeds
        self.scenario = scenario
        self.failuresMax = failuresMax
        self.keepsHashes = keepsHashes
        state = Mutex(State(next: seeds.first))
    }

    /// Runs all seeds. Calls `progress` at intervals of about `seconds`.
    func run(threads: Int, every seconds: Double, progress: (Report, _ failures: Int) -> Void) {
        state.withLock { $0.running = threads }
        for _ in 0..<threads {
            let thread = Thread { [self] in
                while let seed = claimNextSeed() { runSeed(seed) }
                state.withLock { $0.running -= 1 }
            }
            // Use a large stack, because storage jobs, their completions and event-loop turns can be nested on one
            // thread.
            thread.stackSize = 8 << 20
            thread.start()
        }
        var nextLine = Date().addingTimeInterval(seconds)
        while state.withLock({ $0.running }) > 0 {
            Thread.sleep(forTimeInterval: 0.02)
            guard Date() >= nextLine else { continue }
            nextLine = Date().addingTimeInterval(seconds)
            let (report, failures) = state.withLock { ($0.report, $0.failures.count) }
            progress(report, failures)
        }
    }

    private func claimNextSeed() -> UInt64? {
        state.withLock { state in
            guard state.next <= seeds.last, state.failures.count < failuresMax else { return nil }
            defer { state.next += 1 }
            return state.next
        }
    }

    private func runSeed(_ seed: UInt64) {
        let world = World(Plan(seed: seed, scenario: scenario))
        let violation = world.run()
        let (report, hash) = (world.report, world.trace.hash)
        state.withLock { state in
            state.report.add(report)
            if keepsHashes { state.hashes[seed] = hash }
            if let violation { state.failures.append(Failure(seed: seed, violation: violation)) }
        }
        if let violation { failed(seed, violation) }
    }

    /// The combined statistics of all finished simulations.
    var report: Report { state.withLock { $0.report } }
    /// The failures, sorted by seed.
    var failures: [Failure] { state.withLock { $0.failures.sorted { $0.seed < $1.seed } } }
    /// The trace hash of each finished seed, sorted by seed. Empty unless `keepsHashes` is set.
    var hashes: [(seed: UInt64, hash: UInt64)] {
        state.withLock { $0.hashes.map { (seed: $0.key, hash: $0.value) }.sorted { $0.seed < $1.seed } }
    }
}
