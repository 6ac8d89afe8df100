import ArgumentParser
import Flotilla
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// One of several workers of which only the one that is elected does the work: it appends lines to a file that all of them
/// share. The others wait, and one takes over when it is gone.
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
        // For nodes that ask for certificates.
        configuration.certsDirectory = ProcessInfo.processInfo.environment["FLOTILLA_CERTS_DIR"]
        let client = try await FlotillaClient.connect(to: endpoints, configuration: configuration)
        // On a signal the services end in reverse order: the worker gives its lock back, so the next leads at once.
        let services: [any Service] = [client, ClosureService { try await standForElection(through: client) }]
        let logger = Logger(label: name)
        try await ServiceGroup(services: services, gracefulShutdownSignals: [.sigint, .sigterm], logger: logger).run()
    }

    private func standForElection(through client: FlotillaClient) async throws {
        // If this process dies or stands still, the next leads when the lease is over.
        let locks = try await client.create(cluster, of: Locks.self, lease: .seconds(10))
        try await locks.lead(election, as: name) { token in
            say("\(name) leads with token \(token)")
            try await append(with: token)
        }
    }

    private func append(with token: LogIndex) async throws {
        let file = FencedFile(path: file)
        while true {
            // A worker that stood still for long may not know yet that another leads. Nobody but the file can keep it from working.
            do { try file.append("worker \(name)", token: token) } catch is FencedFile.TokenRefused {
                say("token \(token) is refused")
            }
            try await Task.sleep(for: .milliseconds(intervalMilliseconds))
        }
    }
}

/// Prints a line at once, also where standard output is a file.
func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }
