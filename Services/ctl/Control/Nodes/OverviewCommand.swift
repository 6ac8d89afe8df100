import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaText
import FlotillaWire

struct OverviewCommand: OperatorCommand {
    static let configuration = CommandConfiguration(
        commandName: "overview", abstract: "Prints the state and metrics of a node, its peers and its members.")

    @Option(help: ArgumentHelp("The node to show (default: the first node that responds).", valueName: "n1"))
    var node: String?
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let name = try await global.node(ifGiven: node, context)
        let overview = try await global.withClient(context) { try await $0.overview(of: name) }
        if global.output == .json {
            try context.json(OverviewView(overview))
            return
        }
        for line in Self.lines(overview) { context.output.line(VisibleText.line(line)) }
    }

    static func lines(_ overview: NodeOverview) -> [String] {
        var lines = ["node \(overview.node.name) at \(overview.node.address), incarnation \(overview.node.incarnation)"]
        if !overview.dataDirectory.isEmpty { lines.append("  data_dir \(overview.dataDirectory)") }
        if let release = overview.release { lines.append("  release \(release)") }
        if !overview.zone.isEmpty { lines.append("  zone \(overview.zone)") }
        lines += overview.values.map { "  \($0.name) \($0.value)" }
        for peer in overview.peers {
            lines.append("peer \(peer.name) at \(peer.address) \(peer.isUp ? "up" : "down")")
            lines += peer.values.map { "  \($0.name) \($0.value)" }
        }
        for server in overview.servers {
            lines.append("server \(server.id) \(server.state), machine \(server.machine), leader \(server.leader.text)")
            if !server.note.isEmpty { lines.append("  note: \(server.note)") }
            lines += server.values.map { "  \($0.name) \($0.value)" }
        }
        return lines
    }
}
