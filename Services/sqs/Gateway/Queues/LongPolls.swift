import Flotilla
import FlotillaServing
import NIOCore
import Synchronization

/// The receives that wait for a queue's messages. They share one waiting query. When messages are ready, just enough
/// receives get a turn to take them, in the order of their arrival.
final class LongPolls: Sendable {
    private struct Poll {
        let number: Int
        let count: Int
        let turn: EventLoopPromise<Bool>
    }

    private struct State {
        var waiting: [Poll] = []
        var lastNumber = 0
        /// The number of turns that have not ended. No query is sent meanwhile, as it would report the same messages.
        var turns = 0
        var isWatching = false
    }

    private let state = Mutex(State())

    /// Waits until messages are ready. If the result is `true`, the caller takes messages and then calls `endTurn`.
    ///
    /// - Returns: `false` if the deadline has passed, the client has disconnected, or the gateway stops.
    func waitForTurn(
        toTake count: Int, from queue: OpenQueue, until deadline: NIODeadline, on connection: Connection
    ) async throws -> Bool {
        let turn = connection.channel.eventLoop.makePromise(of: Bool.self)
        let number = change(at: queue) { state in
            state.lastNumber += 1
            state.waiting.append(Poll(number: state.lastNumber, count: count, turn: turn))
            return state.lastNumber
        }
        let giveUp: @Sendable () -> Void = { [self] in
            let poll = state.withLock { state in
                state.waiting.firstIndex { $0.number == number }.map { state.waiting.remove(at: $0) }
            }
            poll?.turn.succeed(false)
        }
        let timer = connection.channel.eventLoop.scheduleTask(deadline: deadline, giveUp)
        connection.onEndOfWaiting(giveUp)
        queue.tenant.meter.waitingPolls.add(1, ordering: .relaxed)
        defer {
            timer.cancel()
            connection.onEndOfWaiting(nil)
            queue.tenant.meter.waitingPolls.subtract(1, ordering: .relaxed)
        }
        return try await turn.futureResult.get()
    }

    func endTurn(at queue: OpenQueue) { change(at: queue) { $0.turns -= 1 } }

    /// Changes the state, and starts to watch the queue if that has become necessary.
    private func change<Value: Sendable>(at queue: OpenQueue, _ body: (inout State) -> Value) -> Value {
        let (value, mustWatch) = state.withLock { state in
            let value = body(&state)
            return (value, !state.waiting.isEmpty && state.turns == 0 && !exchange(&state.isWatching, with: true))
        }
        if mustWatch {
            Task(executorPreference: LoopExecutor(queue.cluster.client.eventLoop)) { await self.watch(queue) }
        }
        return value
    }

    private func watch(_ queue: OpenQueue) async {
        do {
            var ready = 0
            while !giveTurns(for: ready) {
                let movesDeadLetters = queue.deadLetters.isActive(at: queue)
                let counts = try await queue.cluster.availability(
                    after: LogIndex(1), orDead: movesDeadLetters, timeout: nil)
                if movesDeadLetters, counts.dead > 0 { await queue.deadLetters.moveSome(from: queue) }
                ready = counts.ready
            }
        } catch {
            let polls = state.withLock { state in
                state.isWatching = false
                return exchange(&state.waiting, with: [])
            }
            for poll in polls { poll.turn.fail(error) }
        }
    }

    /// Wakes enough polls to take `ready` messages, and returns whether the watch has ended.
    private func giveTurns(for ready: Int) -> Bool {
        let (polls, hasEnded) = state.withLock { state in
            var (count, untaken) = (0, ready)
            while untaken > 0, count < state.waiting.count {
                // In a FIFO queue, `ready` counts groups, and one group can fill a poll. The next watch wakes others.
                untaken -= state.waiting[count].count
                count += 1
            }
            let polls = Array(state.waiting.prefix(count))
            state.waiting.removeFirst(count)
            state.turns += count
            state.isWatching = count == 0 && !state.waiting.isEmpty
            return (polls, !state.isWatching)
        }
        for poll in polls { poll.turn.succeed(true) }
        return hasEnded
    }
}
