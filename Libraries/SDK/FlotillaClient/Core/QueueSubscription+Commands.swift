import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization

/// Commands that keep the queue informed about the client's consumers.
extension QueueSubscription {
    /// A command that must be sent to the queue to update the subscription.
    private struct PendingCommand {
        var command: Queue.Command
        var epoch: Int
        /// For a `giveBack` command, the IDs of the returned messages, each with its delivery count.
        var returned: [UInt64: UInt32] = [:]
    }

    private static let pauses = [Duration.milliseconds(100), .milliseconds(500), .seconds(2)]

    /// Starts a task that sends all pending subscription commands to the queue, unless that task is already running.
    func startSending() {
        let isNeeded = state.withLock { state in
            guard !state.isSending else { return false }
            state.isSending = true
            return true
        }
        if isNeeded { Task { await sendAll() } }
    }

    private func sendAll() async {
        var failures = 0
        while let pending = nextCommand() {
            do {
                guard case .done = try await send(pending) else {
                    throw FlotillaError(.sessionExpired, "the queue does not know the consumer's session")
                }
                recordReply(to: pending)
                // Deliver waiting messages, because the queue may just have confirmed that the consumers may process
                // more messages concurrently.
                deliver()
                failures = 0
            } catch {
                // Report the failure to the callers of `waitUntilSent`. If the error is temporary, the command is still
                // retried.
                let isLast = (error as? FlotillaError)?.isWorthWaiting != true
                let sendWaiters = removeSendWaiters(afterFailureOf: pending, isLast: isLast)
                for waiter in sendWaiters { waiter.resume(throwing: error) }
                if isLast { return endIfUnused() }
                // Back off before the retry. The error can be ignored, because cancellation only shortens the pause.
                try? await Task.sleep(for: Self.pauses[min(failures, Self.pauses.count - 1)])
                failures += 1
            }
        }
    }

    /// Sends a command, and returns the queue's reply. Throws `malformed` if the reply cannot be decoded, which means
    /// that the cluster is not a queue.
    private func send(_ pending: PendingCommand) async throws -> Queue.Reply {
        var item = ByteBuffer()
        CommandItem.append(hasSession: queue.client.configuration.exactlyOnce, into: &item) {
            pending.command.encode(into: &$0)
        }
        let raw = try await queue.submit(item, .command, nil)
        if case .leave = pending.command {
            state.withLock { if $0.epoch == pending.epoch { $0.leftAt = raw.index } }
            // Also store the log index of this `leave` command in the session, so that the session's next subscription
            // ignores earlier deliveries.
            _ = await queue.withSession { $0.leftQueueAt = raw.index }
        }
        return try decode(raw.reply, as: Queue.Reply.self, what: "the cluster is not a queue: its reply")
    }

    /// Returns the next command to send. If no command is pending, marks sending as finished, resumes the callers of
    /// `waitUntilSent`, and returns `nil`.
    private func nextCommand() -> PendingCommand? {
        let (pending, sendWaiters) = state.withLock {
            state -> (PendingCommand?, [CheckedContinuation<Void, any Error>]) in
            if state.end == nil, let pending = Self.pendingCommand(&state) { return (pending, []) }
            state.isSending = false
            defer { state.sendWaiters = [] }
            return (nil, state.sendWaiters.map(\.continuation))
        }
        if pending == nil { endIfUnused() }
        for waiter in sendWaiters { waiter.resume() }
        return pending
    }

    private static func pendingCommand(_ state: inout State) -> PendingCommand? {
        let isUncertain = state.isUncertain
        guard !state.consumers.isEmpty else {
            state.isUncertain = isUncertain || state.subscribed != nil
            guard state.isUncertain else { return nil }
            state.isLeaving = true
            return PendingCommand(command: .leave(working: UInt32(clamping: state.messages.inHand)), epoch: state.epoch)
        }
        // Send `resume` before `consume`. In the opposite order, the queue would send the newly assigned messages
        // twice.
        if state.needsResume, state.subscribed == nil, !isUncertain { return resume(&state) }
        let wanted = Subscription(
            prefetch: state.prefetch - min(state.withheld, state.prefetch), working: state.working)
        if state.subscribed != wanted || isUncertain {
            state.isUncertain = true
            return PendingCommand(
                command: .consume(prefetch: wanted.prefetch, working: wanted.working), epoch: state.epoch)
        }
        let returned = state.messages.toReturn(atMost: Int(Queue.Settings.prefetchMax))
        if !returned.isEmpty {
            return PendingCommand(command: .giveBack(returned.keys.sorted()), epoch: state.epoch, returned: returned)
        }
        return state.needsResume ? resume(&state) : nil
    }

    private static func resume(_ state: inout State) -> PendingCommand {
        // Clear the flag before sending, so that an interruption while the command is in flight triggers another
        // `resume`.
        state.needsResume = false
        return PendingCommand(command: .resume, epoch: state.epoch)
    }

    private func recordReply(to pending: PendingCommand) {
        state.withLock { state in
            // Ignore the reply if the command belonged to an earlier session.
            guard pending.epoch == state.epoch else { return }
            switch pending.command {
            case .consume(let prefetch, let working):
                state.subscribed = Subscription(prefetch: prefetch, working: working)
                state.isUncertain = false
                guard state.isLeaving else { break }
                // An earlier `leave` has an unknown outcome, so only the queue knows which messages the client holds.
                // Discard the local state, and ask the queue to resend the messages.
                state.isLeaving = false
                state.messages = HeldMessages()
                state.needsResume = true
            case .leave:
                state.subscribed = nil
                state.isUncertain = false
                state.isLeaving = false
                state.messages = HeldMessages()
            default: state.messages.release(pending.returned.map { Queue.Receipt(id: $0.key, count: $0.value) })
            }
        }
    }

    /// Removes and returns the callers of `waitUntilSent` after a command has failed.
    ///
    /// - Parameter isLast: Whether the command will not be retried. If so, sending stops under the same lock, so a task
    ///   that begins to wait later must restart sending.
    private func removeSendWaiters(
        afterFailureOf pending: PendingCommand, isLast: Bool
    ) -> [CheckedContinuation<Void, any Error>] {
        state.withLock { state in
            if isLast { state.isSending = false }
            // `resume` has failed and must be sent again.
            if case .resume = pending.command { state.needsResume = true }
            defer { state.sendWaiters = [] }
            return state.sendWaiters.map(\.continuation)
        }
    }

    private func endIfUnused() {
        let receiveTask = state.withLock { state -> Task<Void, Never>? in
            guard state.end == nil, state.consumers.isEmpty, !state.isSending else { return nil }
            state.end = .success(())
            return state.receiveTask
        }
        guard let receiveTask else { return }
        removeFromClient()
        receiveTask.cancel()
    }

    /// Waits until the queue has confirmed all pending changes to the subscription.
    ///
    /// - Throws: The error of a failed command. After a temporary error, the command is still retried in the
    ///   background.
    func waitUntilSent() async throws {
        let number = queue.client.submissions.nextNumber()
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                let end = state.withLock { state -> Result<Void, any Error>? in
                    if Task.isCancelled { return .failure(CancellationError()) }
                    if let end = state.end { return end.mapError { $0 } }
                    state.sendWaiters.append((number, continuation))
                    return nil
                }
                if let end { return continuation.resume(with: end) }
                startSending()
            }
        } onCancel: {
            let waiter = state.withLock { state in
                state.sendWaiters.firstIndex { $0.number == number }.map { state.sendWaiters.remove(at: $0) }
            }
            waiter?.continuation.resume(throwing: CancellationError())
        }
    }
}
