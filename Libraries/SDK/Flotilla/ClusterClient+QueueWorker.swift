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
        var jobs: QueueJobs.Iterator? = jobs(prefetch: concurrency).makeAsyncIterator()
        guard let first = try await jobs?.next() else { return }
        let worker = QueueWorker(
            queue: name, timeLimit: timeLimit, logger: client.configuration.logger, process: process)
        async let settling: Void = worker.settleFinishedJobs(of: first.consumer)
        try await withThrowingTaskGroup(of: Void.self) { group in
            var (started, next) = (0, Optional(first))
            while let job = next {
                group.addTask { await worker.run(from: job) }
                if started + 1 < concurrency { started += 1 } else { try await group.next() }
                next = try await jobs?.next()
            }
            // After a cancellation, this returns the messages to the queue without waiting for the running jobs.
            jobs = nil
        }
        worker.finished.finish()
        await settling
    }
}

/// Runs the jobs of `work`, and reports their outcomes to the queue.
private final class QueueWorker: Sendable {
    private static let retryPause = Duration.milliseconds(500)

    /// The jobs that have succeeded and are not settled yet.
    let finished = SettlementBatches()
    private let queue: ClusterName
    private let timeLimit: Duration?
    private let logger: Logger
    private let process: @Sendable (QueueJob) async throws -> Void

    init(
        queue: ClusterName, timeLimit: Duration?, logger: Logger,
        process: @escaping @Sendable (QueueJob) async throws -> Void
    ) {
        (self.queue, self.timeLimit, self.logger, self.process) = (queue, timeLimit, logger, process)
    }

    /// Runs a job, and then any jobs that are waiting, which saves a task for each.
    func run(from first: QueueJob) async {
        var next = Optional(first)
        while let job = next {
            await run(job)
            next = Task.isCancelled || !acceptsNewWork ? nil : job.successor()
        }
    }

    func settleFinishedJobs(of consumer: QueueConsumer) async {
        await finished.forEach { ids in
            await self.persist(about: ids) {
                let missed = try await ids.count - consumer.settle(ids)
                guard missed > 0 else { return }
                self.logger.warning(
                    "\(missed) of the finished jobs \(ids) of queue \(self.queue) were already deleted or given to another worker"
                )
            }
        }
    }

    private func run(_ job: QueueJob) async {
        guard let timeLimit else { return await report(await failure(of: job), of: job) }
        await withTaskGroup(of: (failure: String?, isLate: Bool).self) { group in
            group.addTask { (await self.failure(of: job), false) }
            group.addTask {
                // The sleep throws only if the job has ended first, and this result is then ignored.
                try? await Task.sleep(for: timeLimit)
                return ("it has exceeded its time limit of \(timeLimit)", true)
            }
            guard let (failure, isLate) = await group.next() else { return }
            group.cancelAll()
            guard isLate, !Task.isCancelled else { return await report(failure, of: job) }
            // The closure may ignore its cancellation. Report the outcome without waiting for it, and accept no job for
            // its place until it returns.
            await job.consumer.withholdPlace()
            await report(failure, of: job)
            await group.waitForAll()
            job.consumer.restorePlace()
        }
    }

    /// Runs the closure, and returns the description of its error if it throws.
    private func failure(of job: QueueJob) async -> String? {
        do { try await process(job) } catch { return "\(error)" }
        return nil
    }

    /// Settles or gives back a job, unless its closure has done so.
    private func report(_ failure: String?, of job: QueueJob) async {
        // A cancelled closure may have returned without doing its work.
        guard !Task.isCancelled else { return }
        guard let failure else { return job.isFinished ? () : finished.add(job.id) }
        logger.warning("job \(job.id) of queue \(queue) has failed: \(failure)")
        await persist(about: [job.id]) { if !job.isFinished { try await job.giveBack() } }
    }

    /// Repeats a command during an outage, because its jobs count towards the prefetch limit until the queue knows their
    /// outcomes.
    private func persist(about ids: [UInt64], _ send: () async throws -> Void) async {
        while true {
            do { return try await send() } catch {
                guard (error as? FlotillaError)?.isWorthWaiting == true, acceptsNewWork,
                    (try? await Task.sleep(for: Self.retryPause)) != nil
                else {
                    for id in ids { logger.warning("job \(id) of queue \(queue) may be delivered again: \(error)") }
                    return
                }
            }
        }
    }
}
