import FlotillaWire
import NIOCore
import NIOPosix
import Synchronization

/// A counting semaphore for tasks, which grants permits in order of request.
package final class AsyncSemaphore: Sendable {
    private struct State {
        /// The time at which each current permit was granted, by request number.
        var working: [Int: NIODeadline] = [:]
        var waiting: [Int: (signal: Signal, deadline: NIODeadline)] = [:]
        /// The number of the latest request for a permit. `lastServed` is the number of the latest request that was
        /// granted or skipped.
        var lastAsking = 0
        var lastServed = 0
        /// The number of the latest permit from `seize`. These numbers are negative.
        var lastSeized = 0
        var isTimerSet = false
    }

    private let count: Int
    private let longest: TimeAmount?
    private let loop: any EventLoop
    private let state = Mutex(State())

    /// Creates a semaphore with `count` permits.
    ///
    /// - Parameter longest: The time after which a permit passes to the next task even if its holder has not finished,
    ///   or `nil` for no limit.
    package init(
        _ count: Int, longest: TimeAmount? = nil, on loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.any()
    ) {
        self.count = count
        self.longest = longest
        self.loop = loop
    }

    /// Waits for a permit, runs `work`, and releases the permit.
    ///
    /// - Throws: `FlotillaError` with `timeout` if no permit becomes available in time. In that case `work` has not run.
    package nonisolated(nonsending) func withPermit<Value>(
        within time: Duration? = nil, _ work: nonisolated(nonsending) () async throws -> Value
    ) async throws -> Value {
        let now = loop.now
        let (number, signal): (Int, Signal?) = change { state in
            state.lastAsking += 1
            if state.working.count < count {
                (state.working[state.lastAsking], state.lastServed) = (now, state.lastAsking)
                return (state.lastAsking, nil)
            }
            let signal = Signal()
            state.waiting[state.lastAsking] = (signal, time.map { now + $0.timeAmount } ?? .distantFuture)
            return (state.lastAsking, signal)
        }
        defer { change { ($0.working[number], $0.waiting[number]) = (nil, nil) } }
        if let signal {
            guard await signal.wait() else { throw CancellationError() }
            guard state.withLock({ number <= $0.lastServed }) else {
                throw FlotillaError(.timeout, "too many requests were waiting")
            }
        }
        return try await work()
    }

    /// Takes a permit immediately, even if none is free, and returns the number to pass to `release`.
    package func seize() -> Int {
        state.withLock { state in
            state.lastSeized -= 1
            state.working[state.lastSeized] = loop.now
            return state.lastSeized
        }
    }

    package func release(_ permit: Int) { change { $0.working[permit] = nil } }

    /// Reclaims the permits that were held for longer than `longest`, and wakes the waiters whose timeout has passed.
    private func expire() {
        let now = loop.now
        let late = change { state in
            state.isTimerSet = false
            if let longest { state.working = state.working.filter { now < $0.value + longest } }
            return state.waiting.values.filter { $0.deadline <= now }
        }
        for waiter in late { waiter.signal.raise() }
    }

    /// Modifies the state under the lock, and then grants any free permits to waiting tasks.
    private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        var (woken, needsTimer) = ([Signal](), false)
        let value = state.withLock { state in
            let value = body(&state)
            while state.working.count < count, state.lastServed < state.lastAsking {
                state.lastServed += 1
                guard let waiter = state.waiting.removeValue(forKey: state.lastServed) else { continue }
                state.working[state.lastServed] = loop.now
                woken.append(waiter.signal)
            }
            needsTimer = !state.waiting.isEmpty && !exchange(&state.isTimerSet, with: true)
            return value
        }
        for signal in woken { signal.raise() }
        if needsTimer { loop.scheduleTask(in: .milliseconds(100), expire) }
        return value
    }
}
