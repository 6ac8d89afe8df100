import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Logging

extension ClusterClient where Machine == Queue {
    /// Runs a worker that processes the queue's jobs in parallel.
    ///
    /// ```swift
    /// try await mails.work(concurrency: 8) { job in
    ///     try await send(job.json(Mail.self))
    /// }
    /// ```
    ///
    /// A job is settled if the closure returns, and given back with backoff if the closure throws. If the closure has
    /// settled, rejected or given back the job itself, the worker leaves the job alone.
    ///
    /// At a graceful shutdown, the call starts no further jobs, and returns when the running jobs have finished. If its
    /// task is cancelled, the call cancels the running jobs, and the queue redelivers them.
    ///
    /// - Parameters:
    ///   - concurrency: The maximum number of jobs that run at the same time, from 1 to 4,096. This value is also the
    ///     client's prefetch limit for the queue.
    ///   - timeLimit: The time after which a job is cancelled and given back, or `nil` for no limit.
    ///   - process: The closure that processes one job.
    /// - Throws: `FlotillaError` if an argument is out of range, if the queue is unreachable at the start, or if the
    ///   queue is deleted.
    public func work(
        concurrency: Int = 1, timeLimit: Duration? = nil,
        _ process: @escaping @Sendable (_ job: QueueJob) async throws -> Void
    ) async throws {
        guard (1...Int(Queue.Settings.prefetchMax)).contains(concurrency) else {
            throw FlotillaError(
                .invalidArgument, "concurrency must be from 1 to \(Queue.Settings.prefetchMax), but is \(concurrency)")
        }
        guard timeLimit.map({ $0 > .zero }) ?? true else {
            throw FlotillaError(.invalidArgument, "the time limit of a job must be positive")
        }
        let worker = QueueWorker(
            queue: name, timeLimit: timeLimit, logger: client.configuration.logger, process: process)
        try await withThrowingTaskGroup(of: Void.self) { group in
            var started = 0
            for try await job in jobs(prefetch: concurrency) {
                group.addTask { await worker.run(job) }
                if started + 1 < concurrency { started += 1 } else { try await group.next() }
            }
        }
    }
}

/// Runs the jobs of `work`, and reports their outcomes to the queue.
private struct QueueWorker: Sendable {
    private static let retryPause = Duration.milliseconds(500)

    let queue: ClusterName
    let timeLimit: Duration?
    let logger: Logger
    let process: @Sendable (QueueJob) async throws -> Void

    func run(_ job: QueueJob) async {
        guard let timeLimit else { return await report(await failure(of: job), of: job) }
        await withTaskGroup(of: String?.self) { group in
            group.addTask { await failure(of: job) }
            group.addTask {
                // The sleep throws only if the job has ended first, and this result is then ignored.
                try? await Task.sleep(for: timeLimit)
                return "it has exceeded its time limit of \(timeLimit)"
            }
            guard let failure = await group.next() else { return }
            group.cancelAll()
            // Report the outcome without waiting for the closure, which may ignore its cancellation.
            await report(failure, of: job)
        }
    }

    /// Runs the closure, and returns the description of its error if it throws.
    private func failure(of job: QueueJob) async -> String? {
        do { try await process(job) } catch { return "\(error)" }
        return nil
    }

    /// Settles or gives back a job. Retries during an outage, because the job counts towards the prefetch limit until
    /// the queue knows its outcome.
    private func report(_ failure: String?, of job: QueueJob) async {
        // A cancelled closure may have returned without doing its work.
        guard !Task.isCancelled else { return }
        if let failure { logger.warning("job \(job.id) of queue \(queue) has failed: \(failure)") }
        while !job.isFinished {
            do { _ = try await failure == nil ? job.settle() : job.giveBack() } catch {
                guard (error as? FlotillaError)?.isWorthWaiting == true, acceptsNewWork,
                    (try? await Task.sleep(for: Self.retryPause)) != nil
                else { return logger.warning("job \(job.id) of queue \(queue) may be delivered again: \(error)") }
            }
        }
    }
}
