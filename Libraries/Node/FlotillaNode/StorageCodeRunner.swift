import FlotillaStorage
import FlotillaWire
import Synchronization

/// Runs an application's encoding and decoding for storage jobs, so that a slow call delays only its own job.
///
/// The job's thread blocks while the call runs on another thread, so jobs normally run one at a time, which limits
/// their memory use. If the call is slow, the job is suspended, and its thread continues with the next job.
final class StorageCodeRunner: Sendable {
    /// The runner of one job.
    private final class Job: MachineCodeRunner {
        private let owner: StorageCodeRunner
        private let server: ServerUID
        /// Whether the job's result is no longer wanted, and the closure that ends its wait for a slow call.
        private let state = Mutex<(isAbandoned: Bool, giveUp: (@Sendable () -> Void)?)>((false, nil))

        init(of server: ServerUID, _ owner: StorageCodeRunner) { (self.server, self.owner) = (server, owner) }

        func abandon() {
            state.withLock { state in
                state.isAbandoned = true
                state.giveUp?()
            }
        }

        func run<Value: Sendable>(
            _ call: MachineCall, _ body: @escaping @Sendable () throws -> Value
        ) async throws -> Value {
            guard owner.jobs.withLock({ $0 != nil }) else { throw Abandoned() }
            let outcome = Monitor<Result<Value, any Error>?>(nil)
            let (ending, signal) = AsyncStream.makeStream(of: Never.self)
            let finish: @Sendable (Result<Value, any Error>) -> Void = { result in
                outcome.withLock { $0 = $0 ?? result }
                signal.finish()
            }
            var result: Result<Value, any Error>?
            owner.pool.run(
                MachinePool.Call(
                    body: { [gate = owner.gate, server] in
                        result = gate.runInBackground(ApplyMark.Range(call, of: server)) { Result(catching: body) }
                    }, ended: { _ in result.take().map(finish) }))
            func wait(seconds: Int?) -> Result<Value, any Error>? {
                outcome.wait(
                    nanoseconds: seconds.map { UInt64($0) * 1_000_000_000 }, until: { $0 != nil }, then: { $0 })
            }
            if let quick = wait(seconds: 1) { return try quick.get() }
            state.withLock { state in
                state.giveUp = { finish(.failure(Abandoned())) }
                if state.isAbandoned { state.giveUp?() }
            }
            defer { state.withLock { $0.giveUp = nil } }
            // Each running call adds a second, so that many large states are not all encoded at the same time.
            let calls = owner.gate.codingCallCount
            _ = wait(seconds: calls < StorageCodeRunner.callsMax ? min(max(calls - 1, 0), 9) : nil)
            for await _ in ending {}
            return try (wait(seconds: 0) ?? .failure(Abandoned())).get()
        }
    }

    private struct Abandoned: Error, CustomStringConvertible {
        let description = "the member was stopped before its code had returned"
    }

    /// The number of running calls at which no further job is suspended.
    private static let callsMax = 64

    private let gate: MachineGate
    private let pool: MachinePool
    /// The running jobs by number, or `nil` after `stop()`.
    private let jobs = Mutex<[UInt64: Job]?>([:])

    init(_ gate: MachineGate, _ pool: MachinePool) { (self.gate, self.pool) = (gate, pool) }

    /// Returns the runner for a job. Call `end` when the job has ended.
    func begin(_ job: StorageJob) -> any MachineCodeRunner {
        let runner = Job(of: job.server, self)
        jobs.withLock { $0?[job.number] = runner }
        return runner
    }

    func end(_ job: UInt64) { jobs.withLock { $0?[job] = nil } }

    /// Makes a job fail instead of waiting for a slow call. The call keeps running, and its result is discarded.
    func abandon(_ job: UInt64) { jobs.withLock { $0?[job] }?.abandon() }

    /// Abandons all jobs, and starts no further calls.
    func stop() { for job in (jobs.withLock { $0.take() } ?? [:]).values { job.abandon() } }
}
