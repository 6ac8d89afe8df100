import FlotillaKit
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// An example of a job queue. Producers enqueue file paths, and workers count the words in the files. If a worker is
/// killed, the queue redelivers its jobs to other workers.
///
///     jobs ENDPOINTS start        creates the queue 'words'
///     jobs ENDPOINTS add FILE…    adds a job for each file that was not added before
///     jobs ENDPOINTS work         counts words until Ctrl-C
@main
struct Jobs {
    static func main() async {
        let arguments = Array(CommandLine.arguments.dropFirst())
        guard arguments.count >= 2, ["start", "add", "work"].contains(arguments[1]) else {
            say("usage: jobs HOST:PORT,… start | add FILE… | work")
            exit(2)
        }
        do {
            var configuration = ClientConfiguration()
            // Use TLS if a certificate directory is set, for nodes that require client certificates.
            configuration.certsDirectory = ProcessInfo.processInfo.environment["FLOTILLA_CERTS_DIR"]
            let client = try await FlotillaClient.connect(to: arguments[0], configuration: configuration)
            switch arguments[1] {
            case "start": say("\(try await client.create("words", of: Queue.self).name) is ready")
            case "add": try await add(arguments.dropFirst(2), to: try client.queue("words"))
            default:
                // If the worker is killed, the queue redelivers its jobs when this session lease expires.
                let worker = Worker(queue: try client.queue("words", lease: .seconds(10)))
                try await ServiceGroup(
                    services: [client, worker], gracefulShutdownSignals: [.sigint, .sigterm],
                    logger: Logger(label: "jobs")
                ).run()
            }
            await client.shutdown()
        } catch {
            FileHandle.standardError.write(Data("jobs: \(error)\n".utf8))
            exit(1)
        }
    }

    /// Enqueues a job for each file. The path is the deduplication key, so repeating the command after a lost reply
    /// adds no second job.
    private static func add(_ files: ArraySlice<String>, to queue: ClusterClient<Queue>) async throws {
        for file in files { say("\(file)\t\(try await queue.enqueue(file, key: file) ? "added" : "added before")") }
    }
}

struct Worker: Service {
    let queue: ClusterClient<Queue>

    /// Processes jobs until a signal starts a graceful shutdown. The current job is finished first.
    func run() async throws {
        for try await job in queue.jobs() {
            switch Result(catching: { try String(contentsOfFile: job.string, encoding: .utf8) }) {
            case .success(let text):
                say("\(job.string)\t\(text.split(whereSeparator: \.isWhitespace).count) words")
                // Acknowledge the job only after the work is done, so that the queue redelivers the job if this worker
                // crashes.
                try await job.settle()
            case .failure(let error):
                say("\(job.string)\tcan't be read: \(error.localizedDescription)")
                // Make the job a dead letter, which the queue keeps for an operator to inspect.
                try await job.reject()
            }
        }
    }
}

/// Prints a line without buffering, even if standard output is a file.
func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }
