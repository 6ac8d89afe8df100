import ArgumentParser
import FlotillaCommandLine
import FlotillaWire

/// The entry point of the `flotilla` command-line tool.
///
/// Results are written to the context's output, and all other messages to its error output. Exit codes: 0 success; 1
/// rejected, not found, or a check failed; 2 invalid usage; 3 the outcome is unknown; 4 no leader or no connection, and
/// nothing was done; 5 the output is incomplete, because a node did not respond or writing failed. `lock` has its own
/// exit codes, and passes on the exit status of the command that it runs.
package enum ControlCommandLine {
    /// Parses the arguments and runs the selected subcommand.
    ///
    /// - Parameter arguments: the command-line arguments, without the executable's name.
    /// - Returns: the exit code.
    package static func run(_ arguments: [String], in context: ControlContext = .process) async -> Int32 {
        let arguments = Arguments.normalize(arguments)
        let notes = UnusedClusterOption.note(on: arguments).map { [$0] } ?? []
        return await CommandRunner.run(FlotillaCommand.self, arguments, in: context, notes: notes)
    }
}

/// Rewrites arguments into the form that the parser expects.
enum Arguments {
    private static let global = ["--endpoints", "--certs-dir", "--timeout", "--output", "--cluster", "--id"]

    /// Moves global options from before the command to after it, and lets `counter add` take a negative number.
    static func normalize(_ arguments: [String]) -> [String] {
        var rest = arguments[...]
        var moved: [String] = []
        while let first = rest.first {
            if global.contains(first), rest.count >= 2 {
                moved += rest.prefix(2)
                rest = rest.dropFirst(2)
            } else if global.contains(where: { first.hasPrefix($0 + "=") }) {
                moved.append(first)
                rest = rest.dropFirst()
            } else {
                break
            }
        }
        var result = Array(rest)
        let end = result.firstIndex(of: "--") ?? result.endIndex
        result.insert(contentsOf: moved, at: end)
        return negativeNumberLast(result)
    }

    private static func negativeNumberLast(_ arguments: [String]) -> [String] {
        guard arguments.starts(with: ["counter", "add"]), !arguments.contains("--"),
            let position = arguments.firstIndex(where: { $0.hasPrefix("-") && Int64($0) != nil })
        else { return arguments }
        var result = arguments
        let number = result.remove(at: position)
        return result + ["--", number]
    }
}

struct FlotillaCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "flotilla",
        abstract: "Manages Flotilla's Raft clusters and nodes, and reads and writes their data.",
        discussion: """
            A node is a process that hosts members (replicas) of many clusters. A cluster is one Raft group. A fleet \
            is all the nodes that work together.

            Results go to standard output, and all other messages go to standard error. With --output json, \
            the last line of standard error after a failure is a JSON object with an error code.

            Exit codes ('lock' has its own):
            0: Success.
            1: The request was rejected, the item was not found, or a check failed.
            2: Invalid usage.
            3: The outcome is unknown, or only part of the work was done.
            4: No leader or no connection. Nothing was done.
            5: Incomplete output: a node did not respond, or writing the output failed.
            """,
        version: Release.currentVersion,
        subcommands: [
            ClusterCommand.self, MemberCommand.self, ServerCommand.self, NodeCommand.self,
            UpgradeCommand.self, StoreCommand.self, LeaderCommand.self, TransferLeadershipCommand.self,
            TriggerElectionCommand.self, SnapshotCommand.self, StateCommand.self, LogCommand.self, PutCommand.self,
            GetCommand.self, DeleteCommand.self,
            ListCommand.self, WatchCommand.self, TreeCommand.self, HistoryCommand.self, LimitsCommand.self,
            CounterCommand.self, QueueCommand.self, LockCommand.self, ImportCommand.self,
            ExportCommand.self, RebalanceCommand.self, OverviewCommand.self, BenchCommand.self,
            HealthCommand.self, DoctorCommand.self, CertsCommand.self,
        ])
}
