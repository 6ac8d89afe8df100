import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Synchronization

/// Runs an application's encoding and decoding for storage jobs, so that a slow call delays only its own job.
///
/// The job's thread blocks while the call runs on another thread, so jobs normally run one at a time, which limits
/// their memory use. If the call is slow, the job is suspended, and its thread continues with the next job.
final class MachineCodeThreads: Sendable {
    private struct Runner: MachineCodeRunner {
        let threads: MachineCodeThreads
        let job: UInt64
        let server: ServerUID

        func run<Value: Sendable>(
            _ call: MachineCall, _ body: @escaping @Sendable () throws -> Value
        ) async throws -> Value {
            try await threads.run(call, of: server, in: job, body)
        }
    }

    private struct State {
        /// For each running job, whether its result is still wanted.
        var isWanted: [UInt64: Bool] = [:]
        var isStopping = false
    }

    private struct Abandoned: Error, CustomStringConvertible {
        let description = "the member was stopped before its code had returned"
    }

    private static let checkInterval = Duration.milliseconds(50)
    /// The number of running calls at which no further job is suspended.
    private static let callsMax = 64

    private let gate: MachineGate
    private let pool = ThreadPool(name: "flotilla-coder", idleThreadsMax: 2)
    private let state = Mutex(State())

    init(_ gate: MachineGate) { self.gate = gate }

    /// Returns the runner for a job. Call `end` when the job has ended.
    func begin(_ job: StorageJob) -> any MachineCodeRunner {
        state.withLock { $0.isWanted[job.number] = true }
        return Runner(threads: self, job: job.number, server: job.server)
    }

    func end(_ job: UInt64) { state.withLock { $0.isWanted[job] = nil } }

    /// Makes a job fail instead of waiting for a slow call. The call keeps running, and its result is discarded.
    func abandon(_ job: UInt64) { state.withLock { $0.isWanted[job]? = false } }

    /// Abandons all jobs, and starts no further calls.
    func stop() {
        state.withLock { $0.isStopping = true }
        pool.stop()
    }

    private func run<Value: Sendable>(
        _ call: MachineCall, of server: ServerUID, in job: UInt64, _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        guard !state.withLock({ $0.isStopping }) else { throw Abandoned() }
        let outcome = Monitor<Result<Value, any Error>?>(nil)
        pool.run { [gate] in
            gate.runInBackground(ApplyMark.Range(call, of: server)) { Result(catching: body) }
        } then: { result in
            outcome.withLock { $0 = result }
        }
        var (waited, blocks) = (Duration.zero, true)
        while true {
            let timeout = blocks ? Self.checkInterval.wholeNanoseconds : 0
            if let result = outcome.wait(nanoseconds: timeout, until: { $0 != nil }, then: { $0.take() }) {
                return try result.get()
            }
            waited += Self.checkInterval
            if waited >= .seconds(1), state.withLock({ $0.isStopping || $0.isWanted[job] != true }) {
                throw Abandoned()
            }
            blocks = blocks && !isSlow(after: waited)
            if !blocks { try await Task.sleep(for: Self.checkInterval) }
        }
    }

    /// Each running call adds a second, so that many large states are not all encoded at the same time.
    private func isSlow(after waited: Duration) -> Bool {
        let calls = gate.codingCallCount
        return calls < Self.callsMax && waited >= .seconds(min(max(calls, 1), 10))
    }
}
