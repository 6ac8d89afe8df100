import EtcdMessages
import Flotilla
import NIOCore
import SwiftProtobuf

/// The Put, DeleteRange and Txn calls of etcd's KV service.
extension Call {
    func put(_ request: PutRequest) throws -> CallPlan {
        try plan(.perform(.put(Tree.Put(request)))) { try $0.response(to: $1) }
    }

    func delete(_ request: DeleteRangeRequest) throws -> CallPlan {
        try plan(.perform(.delete(Tree.Delete(request)))) { try $0.response(to: $1) }
    }

    func transact(_ request: TxnRequest) throws -> CallPlan {
        let operation: Tree.Operation
        do { operation = try request.checkedOperation(within: limits) } catch is Tree.Transaction.UnresolvedRevision {
            return .task { try await transact(resolvingRevisions(in: request)).run(self) }
        }
        func isRange(_ entry: RequestOp) -> Bool { if case .requestRange? = entry.request { true } else { false } }
        guard request.success.allSatisfy(isRange), request.failure.allSatisfy(isRange) else {
            return try plan(.perform(operation)) { try $0.response(to: $1) }
        }
        return .task { try await read(request, as: operation) }
    }

    /// Replaces revision -1 in a transaction's ranges, to match etcd's behaviour.
    ///
    /// etcd rejects a range whose revision is below the compacted revision, which is -1 before the first compaction.
    /// Until then, revision -1 therefore reads the current state. The tree instead rejects all negative revisions as
    /// compacted.
    private func resolvingRevisions(in request: TxnRequest) async throws -> TxnRequest {
        let reply = try await link.ask(.revision, mayBeStale: request.isSerializable).answer
        return request.replacingRevision(-1, with: reply.compactedRevision > 0 ? -2 : 0)
    }

    private func read(_ request: TxnRequest, as operation: Tree.Operation) async throws -> ByteBuffer {
        let mayBeStale = request.isSerializable
        do {
            return try response(to: await link.ask(.perform(operation), mayBeStale: mayBeStale).answer)
        } catch let refusal as Tree.Refusal where refusal.reason == .tooLarge {
            return try await restartingAfterCompaction { try await readInPages(request, mayBeStale: mayBeStale) }
        }
    }

    func response(to reply: Tree.Reply) throws -> ByteBuffer {
        var writer = AnswerWriter()
        try writer.write(reply.outcome, header: link.header(at: reply.revision))
        return writer.bytes
    }

    /// Executes a read-only transaction whose result is too large for one reply. Evaluates the comparisons first, and
    /// then reads each range in pages at the same revision.
    private func readInPages(_ request: TxnRequest, mayBeStale: Bool) async throws -> ByteBuffer {
        let compares = try Tree.Transaction(request, room: limits.operations, skipsRanges: true)
        let reply = try await link.ask(.perform(.transaction(compares)), mayBeStale: mayBeStale).answer
        guard case .transaction(let succeeded, _) = reply.outcome else { throw Tree.Outcome.unexpected }
        var writer = AnswerWriter()
        try writer.write(.transaction(succeeded: succeeded, []), header: link.header(at: reply.revision))
        for operation in succeeded ? request.success : request.failure {
            var read = try Tree.Read(operation.requestRange)
            if read.revision == 0 { read.revision = reply.revision }
            let range = try await range(
                read, mayBeStale: operation.requestRange.serializable, header: .inner(reply.revision))
            try memory.add(range.readableBytes)
            writer.writeInTransaction(range: range)
        }
        return writer.bytes
    }
}

extension TxnRequest {
    fileprivate var isSerializable: Bool {
        let ranges = success + failure
        return !ranges.isEmpty && ranges.allSatisfy(\.requestRange.serializable)
    }

    fileprivate func replacingRevision(_ old: Int64, with new: Int64) -> TxnRequest {
        func replace(in operation: RequestOp) -> RequestOp {
            var operation = operation
            switch operation.request {
            case .requestRange(let range)? where range.revision == old: operation.requestRange.revision = new
            case .requestTxn(let nested)?: operation.requestTxn = nested.replacingRevision(old, with: new)
            default: break
            }
            return operation
        }
        var request = self
        (request.success, request.failure) = (success.map(replace), failure.map(replace))
        return request
    }

    /// Converts the request to a validated tree transaction. Does not use typed throws, because the Swift 6.3 optimizer
    /// would crash in async callers.
    fileprivate func checkedOperation(within limits: RequestLimits) throws -> Tree.Operation {
        let operation = Tree.Operation.transaction(try Tree.Transaction(self, room: limits.operations))
        try operation.check()
        return operation
    }
}
