import Flotilla
import NIOCore
import Synchronization

extension OpenQueue {
    /// Messages that were taken at the same time.
    typealias Taken = (messages: [Queue.Delivery], time: LeaderTime)

    /// Takes up to `count` messages, and waits until `deadline` while there are none.
    func receive(
        _ count: Int, for duration: Duration, until deadline: NIODeadline, by caller: Call.Caller
    ) async throws -> Taken? {
        // A take is a log entry, so ask first if the queue is probably empty.
        let mayHaveMessages = lastTakenBytes.withLock { $0 != nil } ? true : try await hasReadyMessages()
        var taken = mayHaveMessages ? try await take(count, for: duration, by: caller) : nil
        while taken == nil, .now() < deadline,
            try await polls.waitForTurn(toTake: count, from: self, until: deadline, on: caller.connection)
        {
            defer { polls.endTurn(at: self) }
            taken = try await take(count, for: duration, by: caller)
        }
        return taken
    }

    private func hasReadyMessages() async throws -> Bool {
        guard case .availability(let ready, let dead) = try await cluster.query(.availability(orDead: false)) else {
            throw cluster.unexpectedResult
        }
        if dead > 0 { await deadLetters.moveSome(from: self) }
        return ready > 0
    }

    private func take(
        _ count: Int, for duration: Duration, by caller: Call.Caller
    ) async throws -> Taken? {
        guard caller.connection.channel.isActive else { return nil }
        // Reserve the probable size first, because a refusal after the take would count as a delivery.
        try caller.memory.cover(lastTakenBytes.withLock { $0 } ?? 0)
        let (messages, time) = try await take(count, for: duration, within: caller.memory)
        lastTakenBytes.withLock { $0 = messages.isEmpty ? nil : messages.reduce(0) { $0 + $1.size } }
        guard !messages.isEmpty else {
            caller.memory.release()
            await deadLetters.moveSome(from: self)
            return nil
        }
        guard caller.connection.channel.isActive else {
            try await giveBack(messages.map(\.receipt))
            return nil
        }
        return (messages, time)
    }

    func take(_ count: Int, for duration: Duration, within memory: Reservation) async throws -> Taken {
        var bytes = 0
        let (messages, time, _) = try await cluster.takeOnce(count, for: duration, timeout: nil) { page in
            bytes += page.reduce(0) { $0 + $1.size }
            try memory.cover(bytes)
        }
        return (messages, time)
    }
}

extension Queue.Delivery {
    var receipt: Queue.Receipt { Queue.Receipt(id: id, count: count) }
    fileprivate var size: Int { attributes.reduce(body.readableBytes) { $0 + $1.key.utf8.count + $1.value.utf8.count } }
}
