import EtcdMessages
import Flotilla
import Foundation
import Logging
import NIOCore
import SwiftProtobuf

/// The key with which one Lock or Campaign call waits in the queue of a lock or an election.
struct Claim: Sendable {
    let key: Tree.Key
    let lease: Int64
    let createRevision: Int64
    /// The revision of this call's put. It is greater than `createRevision` if an earlier call with the same lease
    /// created the key, in which case this call takes over that key's position in the queue.
    private let revision: Int64
    private let queue: ClaimQueue
    private let call: Call

    /// Adds a key to the queue, and waits until no older key remains. Withdraws from the queue if the wait fails or is
    /// cancelled.
    ///
    /// - Returns: The claim, and a revision at which its key was the oldest.
    static func win(_ request: ClaimRequest, in call: Call) async throws -> (claim: Claim, revision: Int64) {
        // Put the key in a task that is never cancelled. A cancelled put could still take effect, and the gateway could
        // then not remove the key.
        let claim = try await Task { try await Claim(request, call) }.value
        do { return (claim, try await claim.waitForTurn()) } catch {
            await claim.withdraw()
            throw error
        }
    }

    private init(_ request: ClaimRequest, _ call: Call) async throws {
        // Reserve memory for the copies of the key that the query and the watch hold during the wait.
        try call.memory.add(4_096 + 12 * request.name.count)
        (self.call, queue) = (call, ClaimQueue(name: request.name))
        lease = request.lease != 0 ? request.lease : try await call.grant(.with { $0.ttl = 60 }).id
        key = queue.key(of: lease)
        let put = Tree.Put(key, request.value.buffer, lifetime: .lease(Tree.Lease(id: lease)), wantsPrevious: true)
        let reply = try await call.process(.perform(.put(put)))
        guard case .stored(let previous) = reply.outcome else { throw Tree.Outcome.unexpected }
        (revision, createRevision) = (reply.revision, previous?.createRevision ?? reply.revision)
    }

    /// Waits until this claim's key is the oldest, and returns that revision. Each waiter watches only its own key and
    /// the preceding key, so a release wakes only one waiter.
    private func waitForTurn() async throws -> Int64 {
        let own = Tree.KeyRange(key)
        let look = Tree.Transaction(
            if: [.number(own, .createRevision, .equal, createRevision)], then: [queue.last(before: createRevision)])
        while true {
            let reply = try await persistently { try await call.link.ask(.perform(.transaction(look))).answer }
            try Task.checkCancellation()
            guard case .transaction(succeeded: true, let outcomes) = reply.outcome,
                let page = try outcomes.first?.asPage()
            else {
                throw EtcdError.sessionExpired
            }
            guard let before = page.items.first else { return reply.revision }
            let changes = WatchCursor(
                after: WatchOrigin(of: call.link.tree, at: reply), in: [own, Tree.KeyRange(before.key)])
            // Ignore a compaction error, because the next query reads the current state of the queue anyway.
            do { _ = try await changes.next() } catch let error as FlotillaError where error.code == .compacted {}
        }
    }

    /// Deletes this claim's key from the queue. The delete is retried in the background during an outage, even after
    /// the call has returned, because a leftover key would block other waiters for as long as its lease is renewed.
    private func withdraw() async {
        var delete = Tree.Operation.delete(Tree.Delete(Tree.KeyRange(key)))
        if revision != createRevision {
            // This call reused the key of an earlier call with the same lease. Keep the key if it is the oldest,
            // because the earlier call may hold the lock.
            let isFirst = Tree.Condition.number(queue.range, .createRevision, .greater, createRevision - 1)
            delete = .transaction(Tree.Transaction(if: [isFirst], then: [], else: [delete]))
        }
        let command = Tree.Command.perform(
            .transaction(
                Tree.Transaction(if: [.number(Tree.KeyRange(key), .revision, .equal, revision)], then: [delete])))
        let done = Signal()
        Task { [call] in
            // Keep the call's memory reservation until the delete has finished, because a stopping gateway waits for
            // all reservations.
            defer { withExtendedLifetime(call.memory, done.raise) }
            do { _ = try await persistently { try await call.link.process(command) } } catch {
                call.caller.tenant.logger.warning(
                    "the key of a waiter that has given up stays until its lease ends: \(error)")
            }
        }
        // Wait in a separate task, because the wait would return immediately if the caller's task is cancelled.
        await Task { await done.wait(atMost: .seconds(1)) }.value
    }
}
