import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

/// Work without a subscription. These calls require version 4 of the queue, and otherwise throw `unsupported`.
extension ClusterClient where Machine == Queue {
    /// Receives ready messages, and hides them from other workers for a given time.
    ///
    /// ```swift
    /// for mail in try await mails.take(10, for: .seconds(30)) {
    ///     try await send(mail.string)
    ///     try await mails.remove(mail.receipt)
    /// }
    /// ```
    ///
    /// When the time ends, a message that was not removed is ready again, or a dead letter if it has reached the
    /// delivery limit. That also applies to the messages of a call that throws.
    ///
    /// - Parameters:
    ///   - count: The maximum number of messages, from 1 to 256. A take stops earlier once it has 16 MiB.
    ///   - duration: How long the messages stay hidden.
    ///   - wait: How long to wait while no message is ready. A graceful shutdown ends the wait.
    ///   - timeout: The time limit for each request, or `nil` for the client's default.
    /// - Returns: The messages, which are none if no message became ready in time.
    /// - Throws: `FlotillaError` with `invalidArgument` if `count` is out of range. Otherwise, the errors of
    ///   `process(_:timeout:)`.
    public func take(
        _ count: Int = 1, for duration: Duration, waiting wait: Duration = .zero, timeout: Duration? = nil
    ) async throws -> [QueueMessage] {
        guard (1...Queue.Settings.batchMax).contains(count) else {
            throw FlotillaError(
                .invalidArgument, "a take is for 1 to \(Queue.Settings.batchMax) messages, not \(count)")
        }
        let queue = observed(as: "take")
        let end = ContinuousClock.now + .milliseconds(Queue.milliseconds(of: wait))
        while true {
            let taken = try await queue.takeOnce(count, for: duration, timeout: timeout)
            guard taken.messages.isEmpty, try await awaitReady(after: taken.index, until: end, timeout: timeout) else {
                return taken.messages.map(QueueMessage.init)
            }
        }
    }

    /// Takes messages and reads their bodies. Omits a message that was deleted in between.
    ///
    /// - Parameter admit: Called with each page of messages. Throws to end the call.
    /// - Returns: The messages, and the time and the log index of the take.
    package nonisolated(nonsending) func takeOnce(
        _ count: Int, for duration: Duration, timeout: Duration?, admit: ([Queue.Delivery]) throws -> Void = { _ in }
    ) async throws -> (messages: [Queue.Delivery], time: LeaderTime, index: LogIndex) {
        let command = Queue.Command.take(count: UInt32(count), milliseconds: Queue.milliseconds(of: duration))
        let result = try await process(command, timeout: timeout)
        guard case .taken(let receipts, let time) = result.reply else { throw unexpectedResult }
        var (messages, rest) = ([Queue.Delivery](), receipts[...])
        while !rest.isEmpty {
            let answer = try await ask(
                .messages(rest.map(\.id)), consistency: .leader, after: AppliedEntry(index: result.index),
                timeout: timeout)
            guard case .messages(let page) = answer.answer else { throw unexpectedResult }
            guard !page.isEmpty else { break }
            try admit(page)
            for var message in page {
                rest = rest.drop { $0.id != message.id }
                // The message may have been taken again since, so its current count may belong to another worker.
                guard let receipt = rest.popFirst() else { throw unexpectedResult }
                message.count = receipt.count
                messages.append(message)
            }
        }
        return (messages, time, result.index)
    }

    /// Waits until a message is ready, and returns `false` if none is at `end`.
    private func awaitReady(
        after index: LogIndex, until end: ContinuousClock.Instant, timeout: Duration?
    ) async throws -> Bool {
        guard ContinuousClock.now < end else { return false }
        return try await untilGracefulShutdown {
            try await withThrowingTaskGroup(of: Bool.self) { group in
                group.addTask {
                    while try await availability(after: index, orDead: false, timeout: timeout).ready == 0 {}
                    return true
                }
                group.addTask {
                    try await Task.sleep(until: end)
                    return false
                }
                defer { group.cancelAll() }
                return try await group.next() ?? false
            }
        } ?? false
    }

    /// Returns how many messages can be taken, and the number of dead letters. While there are none, the result is
    /// delayed by up to one second.
    package func availability(
        after index: LogIndex, orDead: Bool, timeout: Duration?
    ) async throws -> (ready: Int, dead: Int) {
        let result = try await ask(
            .availability(orDead: orDead), consistency: .leader, after: AppliedEntry(index: index),
            timeout: (timeout ?? client.configuration.timeout) + .seconds(1))
        guard case .availability(let ready, let dead) = result.answer else { throw unexpectedResult }
        return (ready, dead)
    }

    /// Changes for how long a taken message stays hidden, counted from now. Zero returns the message to the queue.
    ///
    /// - Returns: `done`, or `outdated` if the delivery is no longer hidden, or `gone` if the message was deleted.
    /// - Throws: The errors of `process(_:timeout:)`.
    @discardableResult
    public func hide(
        _ receipt: Queue.Receipt, for duration: Duration, timeout: Duration? = nil
    ) async throws -> Queue.Outcome {
        let hiding = Queue.Hiding(receipt, milliseconds: Queue.milliseconds(of: duration))
        return try await observed(as: "hide").outcome(of: .hide([hiding]), timeout)
    }

    /// Deletes a taken message if the delivery is still hidden.
    ///
    /// - Returns: `done`, or `outdated` if the delivery is no longer hidden, or `gone` if the message was deleted
    ///   before.
    /// - Throws: The errors of `process(_:timeout:)`.
    @discardableResult
    public func remove(_ receipt: Queue.Receipt, timeout: Duration? = nil) async throws -> Queue.Outcome {
        try await observed(as: "remove").outcome(
            of: .remove([Queue.Removal(id: receipt.id, count: receipt.count)]), timeout)
    }

    /// Deletes a message in any state, even if it is ready again or another worker has it.
    ///
    /// - Returns: `done`, or `gone` if the message was deleted before.
    /// - Throws: The errors of `process(_:timeout:)`.
    @discardableResult
    public func remove(id: UInt64, timeout: Duration? = nil) async throws -> Queue.Outcome {
        try await observed(as: "remove").outcome(of: .remove([Queue.Removal(id: id)]), timeout)
    }

    private func outcome(of command: Queue.Command, _ timeout: Duration?) async throws -> Queue.Outcome {
        guard case .outcomes(let outcomes) = try await process(command, timeout: timeout).reply,
            let outcome = outcomes.first
        else { throw unexpectedResult }
        return outcome
    }
}
