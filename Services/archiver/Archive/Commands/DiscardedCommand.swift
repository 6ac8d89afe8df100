import ArgumentParser
import FlotillaCommandLine
import FlotillaStorage
import FlotillaWire
import Foundation

struct DiscardedCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "discarded",
        abstract: "Lists the deleted members whose data a node still keeps, in order of deletion.",
        discussion: """
            This command reads the node's data directory, and works whether or not the node is running. For each \
            member, it prints the time of deletion, the name, the term and index of the last Raft log entry, and the \
            directory to pass to `restore --discarded`. To restore a cluster, choose the member with the highest term. \
            If several members have that term, choose the member with the highest index.
            """)

    @Argument(help: ArgumentHelp("The node's data directory.", valueName: "directory")) var dataDirectory: String
    @Option(help: ArgumentHelp("The output format: text or json.", valueName: "format"))
    var output: OutputFormat = .text

    private struct View: Encodable {
        var deletedAt: String
        var server: String
        var cluster: String
        var term: UInt64?
        var index: UInt64?
        var directory: String
    }

    func execute(_ context: ControlContext) async throws {
        let path = URL(fileURLWithPath: dataDirectory).standardizedFileURL.path
        guard FileManager.default.fileExists(atPath: path) else {
            throw ArchiveError(.notFound, "there is no directory \(path)")
        }
        let servers = try await DiscardedFiles(of: path, files: AsyncFiles()).all { context.errors.line("\($0)") }
        let found = servers.sorted { $0.time < $1.time }.map { server in
            View(
                deletedAt: Date(timeIntervalSince1970: Double(server.time) / 1e9).formatted(.iso8601),
                server: server.creation.id.description, cluster: server.creation.clusterID.description,
                term: server.last?.term.rawValue, index: server.last?.index.rawValue, directory: server.path)
        }
        if found.isEmpty { context.errors.line("\(path) has no deleted member") }
        if output == .json { return try context.json(found) }
        for server in found {
            let place = server.term.flatMap { term in server.index.map { "term \(term), index \($0)" } } ?? "not whole"
            context.output.line("\(server.deletedAt)\t\(server.server)\t\(place)\t\(server.directory)")
        }
    }
}
