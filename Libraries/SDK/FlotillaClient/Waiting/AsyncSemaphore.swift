import FlotillaWire
import NIOCore
import NIOPosix
import Synchronization

/// Lets some tasks work at a time, in the order in which they ask.
package final class AsyncSemaphore: Sendable {
    private struct State {
        /// When each turn began, by the number of its task.
        var working: [Int: NIODeadline] = [:]
        var waiting: [Int: (signal: Signal, deadline: NIODeadline)] = [:]
        /// The numbers of the last task that has asked, and of the last whose turn has come.
        var lastAsking = 0
        var lastServed = 0
        var isTimerSet = false
    }

    private let count: Int
    private let longest: TimeAmount?
    private let loop: any EventLoop
    private let state = Mutex(State())

    /// - Parameter longest: when a turn passes on although its work has not ended.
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

    /// Ends the turns and the waits that have taken too long.
    private func expire() {
        let now = loop.now
        let late = change { state in
            state.isTimerSet = false
            if let longest { state.working = state.working.filter { now < $0.value + longest } }
            return state.waiting.values.filter { $0.deadline <= now }
        }
        for waiter in late { waiter.signal.raise() }
    }

    /// Changes the state, and hands out the turns that are free then.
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
