import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaText
import FlotillaWire

struct HealthCommand: OperatorCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Checks the fleet. Exits with 0 only if all nodes and all clusters serve clients.",
        discussion: """
            Every node must respond, accept new clients and use the data directory that the fleet expects. Every \
            cluster must have a leader that a majority of its voters confirms, and must accept writes. The command \
            prints one line for each failure and exits with 1. It exits with 4 if no node is reachable.

            Warnings, such as a halted member or an isolated node, are printed on standard error.
            """)

    @Flag(help: "Also exit with 1 if there are warnings.") var strict = false
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let fleet = try await global.withClient(context) { client in
            var observation = try await client.observeReachableFleet()
            await client.addLostClusters(to: &observation)
            return ObservedFleet(observation)
        }
        let health = FleetHealth(fleet)
        let (failures, warnings) = (health.failures, health.warnings)
        let passes = failures.isEmpty && (!strict || warnings.isEmpty)
        if global.output == .json {
            try context.json(HealthView(health, nodes: fleet.nodes.count))
        } else {
            for failure in failures { context.output.line(VisibleText.line(failure.message)) }
            if passes {
                let counts = [fleet.nodes.count.counted("node"), health.clusterCount.counted("cluster")]
                context.output.line("healthy: \(counts.joined(separator: ", "))")
            }
            let (shown, omitted) = warnings.abridged()
            for warning in shown { context.errors.line("flotilla: warning: \(VisibleText.line(warning.message))") }
            if omitted > 0 { context.errors.line("flotilla: \(omitted.counted("more warning")) (see --output json)") }
        }
        guard !passes else { return }
        let summary =
            failures.isEmpty
            ? "the fleet has \(warnings.count.counted("warning"))"
            : "the fleet is not healthy: \(failures.count.counted("problem"))"
        throw ControlFailure(ControlFailure.refused, summary, code: .checkFailed)
    }
}

/// What `health` prints as JSON.
private struct HealthView: Encodable {
    struct Problem: Encodable {
        var code: String
        var node: String?
        var cluster: String?
        var message: String

        init(_ problem: HealthProblem) {
            (code, node) = (problem.code.rawValue, problem.node)
            (cluster, message) = (problem.cluster?.description, problem.message)
        }
    }

    var healthy: Bool
    var nodes: Int
    var clusters: Int
    /// The failures.
    var problems: [Problem]
    var warnings: [Problem]

    init(_ health: FleetHealth, nodes: Int) {
        (problems, warnings) = (health.failures.map(Problem.init), health.warnings.map(Problem.init))
        (healthy, self.nodes, clusters) = (problems.isEmpty, nodes, health.clusterCount)
    }
}
