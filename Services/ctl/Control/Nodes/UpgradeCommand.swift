import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct UpgradeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "upgrade",
        abstract: "Shows the progress of a fleet upgrade, and finishes the upgrade.",
        discussion: """
            These commands are for nodes with the setting 'machine-upgrade: manual'. Until you finish the upgrade, you \
            can roll each node back to the previous release and keep its data.
            """, subcommands: [Status.self, Finish.self])

    struct Status: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Shows supported and approved versions, and the nodes and clusters that are not yet upgraded.",
            discussion: "Exits with 5 if a node did not respond.")

        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let status = try await global.withClient(context) { try await $0.upgradeStatus() }
            if global.output == .json {
                try context.json(UpgradeView(status))
            } else {
                for line in Self.lines(status) { context.output.line(line) }
            }
            guard status.silent.isEmpty else {
                let silent = status.silent.map(\.description).joined(separator: "; ")
                throw ControlFailure(ControlFailure.incomplete, "these nodes did not respond: \(silent)")
            }
        }

        static func lines(_ status: UpgradeStatus) -> [String] {
            let nodes = status.nodes.map { node in
                let upgrade = node.versions.isManual ? "waits for approval" : "does not wait for approval"
                return "node \(node.name): release \(node.versions.release), \(upgrade)"
            }
            let runners = status.isWhole ? "all nodes" : "all responding nodes"
            let machines = status.machines.map { machine in
                "machine \(machine.name): \(runners) can run version \(machine.highest), "
                    + "\(machine.approved) is approved, \(below(machine.clustersBelow))"
            }
            return nodes + machines + status.outdated.map { "outdated: \($0)" }
        }

        /// The maximum number of clusters that are listed by name.
        private static let namedClusters = 10

        private static func below(_ clusters: [ClusterName]) -> String {
            guard !clusters.isEmpty else { return "no cluster runs less" }
            let names = clusters.prefix(namedClusters).map(\.description).joined(separator: " ")
            let rest = clusters.count > namedClusters ? " …" : ""
            let count = clusters.count == 1 ? "1 cluster runs" : "\(clusters.count) clusters run"
            return "\(count) less: \(names)\(rest)"
        }
    }

    struct Finish: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Upgrades clusters to the newest state machine versions that all nodes support.",
            discussion: """
                After this command, you can't roll any node back to an earlier release. The command fails if a node is \
                unreachable or runs older code than the other nodes.
                """)

        @Flag(help: "Ignore nodes that are unreachable or run older code.") var force = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let (approved, leftOut) = try await global.withClient(context) { client in
                try await client.finishUpgrade(force: force)
            }
            if global.output == .json {
                let versions = approved.map { ($0.machine, $0.version.rawValue) }
                try context.json(["approved": Dictionary(versions, uniquingKeysWith: max)])
            } else {
                for approval in approved {
                    context.output.line("approved version \(approval.version) of machine \(approval.machine)")
                }
            }
            if !leftOut.isEmpty { context.errors.line("flotilla: left out: \(leftOut.joined(separator: "; "))") }
        }
    }
}

/// What `upgrade status` prints as JSON.
struct UpgradeView: Encodable {
    struct Node: Encodable {
        var name: String
        var address: String
        /// The node's release. Both this field and `manual` are omitted for a node that runs the first release, which
        /// does not report them.
        var release: String?
        var manual: Bool?
    }

    struct Machine: Encodable {
        var name: String
        var runnable: UInt32
        var approved: UInt32
        var clusters_below: [String]
    }

    var nodes: [Node]
    var machines: [Machine]
    var outdated: [String]
    var silent: [String]

    init(_ status: UpgradeStatus) {
        nodes = status.nodes.map { node in
            Node(
                name: node.name.description, address: node.address.description,
                release: node.versions.release.description, manual: node.versions.isManual)
        }
        machines = status.machines.map { machine in
            Machine(
                name: machine.name, runnable: machine.highest.rawValue, approved: machine.approved.rawValue,
                clusters_below: machine.clustersBelow.map(\.description))
        }
        outdated = status.outdated.map(\.description)
        silent = status.silent.map(\.description)
    }
}
