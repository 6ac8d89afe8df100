import ArgumentParser
import FlotillaSimulation

/// The `try` subcommand, which runs one seed and prints one line if a rule is violated. Intended for scripts that run
/// many seeds.
package struct TryCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "try",
        abstract: "Runs one seed. If a rule is violated, prints the violation and exits with status 1.")

    @Argument(help: "The seed to run.")
    var seed: UInt64
    @Option(help: ArgumentHelp("Run only this scenario.", valueName: "name"))
    var scenario: Scenario.Kind?

    package init() {}

    package mutating func run() throws {
        guard let violation = World(Plan(seed: seed, scenario: scenario), keepingEvents: 1).run() else { return }
        print("\(violation.rule.rawValue)\t\(violation.text.prefix { $0 != "\n" })")
        throw ExitCode(1)
    }
}
