import ArgumentParser
import FlotillaKit
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// An example of leader election. Among several workers, only the elected worker appends lines to a shared file. The
/// other workers wait, and one of them takes over when the elected worker exits or fails.
@main
struct LockWorker: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "LockWorker", abstract: "Works on a file as long as it leads, and waits for that otherwise.")

    @Argument(help: "HOST:PORT,… of nodes.")
    var endpoints: String

    @Argument(help: "The worker's name.")
    var name: String

    @Argument(help: "The file that all workers work on.")
    var file: String

    @Option(help: "The cluster with the locks.")
    var cluster = "locks"

    @Option(help: "The election.")
    var election = "leader"

    @Option(help: "How long after one line the next follows.")
    var intervalMilliseconds = 100

    func validate() throws {
        guard (1...100).contains(name.utf8.count), !name.contains(where: \.isWhitespace) else {
            throw ValidationError("A name has 1 to 100 bytes and no spaces.")
        }
        guard intervalMilliseconds > 0 else { throw ValidationError("There must be time between two lines.") }
    }

    func run() async throws {
        var configuration = ClientConfiguration()
        // Use TLS if a certificate directory is set, for nodes that require client certificates.
        configuration.certsDirectory = ProcessInfo.processInfo.environment["FLOTILLA_CERTS_DIR"]
        let client = try await FlotillaClient.connect(to: endpoints, configuration: configuration)
        // On a signal, the services stop in reverse order. The worker therefore releases its lock while the client is
        // still running, and the next worker is elected immediately.
        let services: [any Service] = [client, ClosureService { try await standForElection(through: client) }]
        let logger = Logger(label: name)
        try await ServiceGroup(services: services, gracefulShutdownSignals: [.sigint, .sigterm], logger: logger).run()
    }

    private func standForElection(through client: FlotillaClient) async throws {
        // If this process crashes or is suspended, another worker is elected when the session lease expires.
        let locks = try await client.create(cluster, of: Locks.self, lease: .seconds(10))
        try await locks.lead(election, as: name) { token in
            say("\(name) leads with token \(token)")
            try await append(with: token)
        }
    }

    private func append(with token: LogIndex) async throws {
        let file = FencedFile(path: file)
        while true {
            // A worker that was suspended may not know yet that another worker has been elected. Only the file's check
            // of the fencing token prevents its writes.
            do { try file.append("worker \(name)", token: token) } catch is FencedFile.TokenRefused {
                say("token \(token) is refused")
            }
            try await Task.sleep(for: .milliseconds(intervalMilliseconds))
        }
    }
}

/// Prints a line without buffering, even if standard output is a file.
func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }
