import ArgumentParser
import FlotillaSimulation
import Foundation

/// The `run` subcommand, which runs one simulation for each seed in a range.
struct RunCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Runs one simulation per seed, and reports coverage and rule violations.")

    @Option(help: ArgumentHelp("A seed or a range, such as 7 or 1..2000.", valueName: "a..b"))
    var seeds = SeedRange(first: 1, last: 100)
    @Option(help: "The number of simulations to run in parallel.")
    var threads = ProcessInfo.processInfo.activeProcessorCount
    @Option(help: "Stop after this many failures.")
    var failures = 3
    @Option(help: ArgumentHelp("Inject only the faults with these numbers.", valueName: "numbers"))
    var keep: String?
    @Option(help: ArgumentHelp("Run only this scenario for every seed.", valueName: "name"))
    var scenario: Scenario.Kind?
    @Flag(help: "Print every event. Requires a single seed.")
    var trace = false
    @Flag(help: "Print the hash of each seed's trace.")
    var hashes = false
    @Flag(help: "Do not reduce a failing seed to the fewest faults that reproduce the failure.")
    var noShrink = false

    func validate() throws {
        guard threads > 0, failures > 0 else { throw ValidationError("threads and failures must be positive") }
        guard seeds.count == 1 || (keep == nil && !trace) else {
            throw ValidationError("--keep and --trace are for a single seed")
        }
        if keep != nil, keptFaults == nil { throw ValidationError("--keep takes numbers separated by commas") }
    }

    private var keptFaults: Set<Int>? {
        guard let keep else { return nil }
        let numbers = keep.split(separator: ",").map { Int($0) }
        return numbers.contains(nil) ? nil : Set(numbers.compactMap { $0 })
    }

    func run() throws {
        if seeds.count == 1 { try runOne() } else { try runMany() }
    }

    private func runOne() throws {
        var plan = Plan(seed: seeds.first, scenario: scenario)
        if let keptFaults { plan = plan.keeping(keptFaults) }
        let world = World(plan)
        if trace { world.trace.listener = { print($0) } }
        let violation = world.run()
        print("seed \(plan.seed): trace \(String(world.trace.hash, radix: 16)), \(world.trace.count) events")
        if let violation {
            FailureText(plan: plan, violation: violation).print(shrinks: !noShrink && keptFaults == nil)
            throw ExitCode(1)
        }
        ReportText(world.report).print()
    }

    private func runMany() throws {
        let start = Date()
        let campaign = Campaign(seeds, scenario: scenario, failuresMax: failures, keepsHashes: hashes) {
            seed, violation in
            Self.tell("seed \(seed) breaks \(violation.text.prefix { $0 != "\n" }) (\(violation.rule.rawValue))")
        }
        campaign.run(threads: threads, every: 10) { report, failures in
            Self.tell(ReportText(report).progress(since: start, of: seeds.count, failures: failures))
        }
        for (seed, hash) in campaign.hashes { print("seed \(seed): trace \(String(hash, radix: 16))") }
        ReportText(campaign.report).print(since: start)
        let failed = campaign.failures
        for failure in failed {
            let plan = Plan(seed: failure.seed, scenario: scenario)
            FailureText(plan: plan, violation: failure.violation).print(shrinks: !noShrink)
        }
        guard failed.isEmpty else { throw ExitCode(1) }
        print("no seed of \(campaign.report.worlds) broke a rule")
    }

    /// Writes progress to standard error, so that standard output has only the results.
    private static func tell(_ line: String) { FileHandle.standardError.write(Data("\(line)\n".utf8)) }
}
