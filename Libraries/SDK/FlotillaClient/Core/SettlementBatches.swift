import FlotillaMachines
import Synchronization

/// Collects the IDs of finished jobs, so that one command settles all jobs that finished during earlier commands.
package final class SettlementBatches: Sendable {
    /// With two commands in flight, the client runs jobs while the queue commits. More would make the batches smaller.
    private static let senders = 0..<2

    private let state = Mutex((ids: [UInt64](), idleSenders: Array(senders)))
    private let wakeUps = senders.map { _ in AsyncStream.makeStream(of: Void.self) }

    package init() {}

    package func add(_ id: UInt64) {
        let sender = state.withLock { state in
            state.ids.append(id)
            return state.ids.count == 1 ? state.idleSenders.popLast() : nil
        }
        if let sender { wakeUps[sender].continuation.yield() }
    }

    /// Lets `forEach` return after the IDs that were added so far.
    package func finish() { for wakeUp in wakeUps { wakeUp.continuation.finish() } }

    /// Passes the IDs to `settle` in batches that fit into a command, until `finish` is called or the task is
    /// cancelled.
    package func forEach(_ settle: @escaping @Sendable ([UInt64]) async -> Void) async {
        await withDiscardingTaskGroup { group in
            for sender in Self.senders {
                group.addTask { [self] in
                    for await _ in wakeUps[sender].stream {
                        while let batch = nextBatch(for: sender) { await settle(batch) }
                    }
                }
            }
        }
    }

    /// Removes and returns the next batch. If there is none, the sender becomes idle.
    private func nextBatch(for sender: Int) -> [UInt64]? {
        state.withLock { state in
            let batch = Array(state.ids.prefix(Int(Queue.Settings.prefetchMax)))
            state.ids.removeFirst(batch.count)
            if batch.isEmpty { state.idleSenders.append(sender) }
            return batch.isEmpty ? nil : batch
        }
    }
}
