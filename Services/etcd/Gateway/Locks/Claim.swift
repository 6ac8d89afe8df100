import EtcdMessages
import Flotilla
import Foundation
import Logging
import NIOCore
import SwiftProtobuf

/// One call's key in the queue of a lock or an election.
struct Claim: Sendable {
    let key: Tree.Key
    let lease: Int64
    let createRevision: Int64
    /// The revision of this call's put. A later call with the same lease keeps the place, and takes the key over.
    private let revision: Int64
    private let queue: ClaimQueue
    private let call: Call

    /// Joins the queue, and waits until no older key is left. If that fails or is cancelled, it leaves the queue.
    ///
    /// - Returns: also a revision at which the key was the first.
    static func win(_ request: ClaimRequest, in call: Call) async throws -> (claim: Claim, revision: Int64) {
        // A cancelled put may take effect all the same. This task is not cancelled, so the key is known and can be removed.
        let claim = try await Task { try await Claim(request, call) }.value
        do { return (claim, try await claim.waitForTurn()) } catch {
            await claim.withdraw()
            throw error
        }
    }

    private init(_ request: ClaimRequest, _ call: Call) async throws {
        // The wait holds copies of the key in its query and its watch.
        try call.memory.add(4_096 + 12 * request.name.count)
        (self.call, queue) = (call, ClaimQueue(name: request.name))
        lease = request.lease != 0 ? request.lease : try await call.grant(.with { $0.ttl = 60 }).id
        key = queue.key(of: lease)
        let put = Tree.Put(key, request.value.buffer, lifetime: .lease(Tree.Lease(id: lease)), wantsPrevious: true)
        let reply = try await call.process(.perform(.put(put)))
        guard case .stored(let previous) = reply.outcome else { throw Tree.Outcome.unexpected }
        (revision, createRevision) = (reply.revision, previous?.createRevision ?? reply.revision)
    }

    /// Each waiter watches only its own key and the one before it, so a release wakes one of them.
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
            // After a compaction, the next query shows what was missed.
            do { _ = try await changes.next() } catch let error as FlotillaError where error.code == .compacted {}
        }
    }

    /// A key that stayed would block the others for as long as its lease is renewed. So the delete is repeated through an outage,
    /// after the call has ended.
    private func withdraw() async {
        var delete = Tree.Operation.delete(Tree.Delete(Tree.KeyRange(key)))
        if revision != createRevision {
            // If the key is the first, an earlier call with the same lease may have been told that it holds the lock.
            let isFirst = Tree.Condition.number(queue.range, .createRevision, .greater, createRevision - 1)
            delete = .transaction(Tree.Transaction(if: [isFirst], then: [], else: [delete]))
        }
        let command = Tree.Command.perform(
            .transaction(
                Tree.Transaction(if: [.number(Tree.KeyRange(key), .revision, .equal, revision)], then: [delete])))
        let done = Signal()
        Task { [call] in
            // A stopping gateway waits until this reservation is released.
            defer { withExtendedLifetime(call.memory, done.raise) }
            do { _ = try await persistently { try await call.link.process(command) } } catch {
                call.caller.tenant.logger.warning(
                    "the key of a waiter that has given up stays until its lease ends: \(error)")
            }
        }
        // The caller's task may be cancelled, and could not wait then.
        await Task { await done.wait(atMost: .seconds(1)) }.value
    }
}
