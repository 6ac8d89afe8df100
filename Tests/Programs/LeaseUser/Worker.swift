import Flotilla
import ServiceLifecycle

/// Processes the jobs of the queue `jobs`.
///
/// Records the event `does` for each job, and then `settled`, `refused` or `unsettled`. Each event includes the job and
/// the number of sessions that the client has opened so far.
struct Worker: Service {
    let client: FlotillaClient
    let leavesAfterEachJob: Bool
    let events: EventFile

    func run() async throws {
        events.add("ready")
        while !Task.isShuttingDownGracefully {
            do {
                for try await job in try client.queue("jobs").jobs() {
                    try await work(on: job)
                    if leavesAfterEachJob { break }
                }
            } catch let error as FlotillaError {
                events.add("failed jobs: \(error)")
                // Back off before consuming again.
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    private func work(on job: QueueJob) async throws {
        await report("does", job)
        try await Task.sleep(for: .milliseconds(Int.random(in: 1...20)))
        do { await report(try await job.settle() ? "settled" : "refused", job) } catch {
            await report("unsettled", job)
            throw error
        }
    }

    private func report(_ event: String, _ job: QueueJob) async {
        events.add("\(event) \(job.string) \(await client.counters().sessionsOpened)")
    }
}
