import Flotilla
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// A job queue: some add files, others count their words. Workers may be killed at any time; their jobs go to others.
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
            // For nodes that ask for certificates.
            configuration.certsDirectory = ProcessInfo.processInfo.environment["FLOTILLA_CERTS_DIR"]
            let client = try await FlotillaClient.connect(to: arguments[0], configuration: configuration)
            switch arguments[1] {
            case "start": say("\(try await client.create("words", of: Queue.self).name) is ready")
            case "add": try await add(arguments.dropFirst(2), to: try client.queue("words"))
            default:
                // A killed worker keeps its jobs until its lease is over.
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

    /// The path is the key: whoever adds a file twice, because the first answer got lost, adds it once.
    private static func add(_ files: ArraySlice<String>, to queue: ClusterClient<Queue>) async throws {
        for file in files { say("\(file)\t\(try await queue.enqueue(file, key: file) ? "added" : "added before")") }
    }
}

struct Worker: Service {
    let queue: ClusterClient<Queue>

    /// On a signal the loop ends after the current job.
    func run() async throws {
        for try await job in queue.jobs() {
            switch Result(catching: { try String(contentsOfFile: job.string, encoding: .utf8) }) {
            case .success(let text):
                say("\(job.string)\t\(text.split(whereSeparator: \.isWhitespace).count) words")
                // Only now is the job done. If the worker dies before, another one gets it.
                try await job.settle()
            case .failure(let error):
                say("\(job.string)\tcan't be read: \(error.localizedDescription)")
                // It becomes a dead letter, for people to look at.
                try await job.reject()
            }
        }
    }
}

/// Prints a line at once, also where standard output is a file.
func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }
