import EtcdMessages
import Flotilla
import NIOCore
import SwiftProtobuf

/// Puts, deletes and transactions.
extension Call {
    func put(_ request: PutRequest) throws -> CallPlan {
        try plan(.perform(.put(Tree.Put(request)))) { try $0.response(to: $1) }
    }

    func delete(_ request: DeleteRangeRequest) throws -> CallPlan {
        try plan(.perform(.delete(Tree.Delete(request)))) { try $0.response(to: $1) }
    }

    func transact(_ request: TxnRequest) throws -> CallPlan {
        let operation = try request.checkedOperation(within: limits)
        func isRange(_ entry: RequestOp) -> Bool { if case .requestRange? = entry.request { true } else { false } }
        guard request.success.allSatisfy(isRange), request.failure.allSatisfy(isRange) else {
            return try plan(.perform(operation)) { try $0.response(to: $1) }
        }
        return .task { try await read(request, as: operation) }
    }

    private func read(_ request: TxnRequest, as operation: Tree.Operation) async throws -> ByteBuffer {
        let ranges = request.success + request.failure
        let mayBeStale = !ranges.isEmpty && ranges.allSatisfy(\.requestRange.serializable)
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

    /// Decides the compares first, and then reads each range at that revision.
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
    /// The error has no type, because the optimizer of Swift 6.3 would crash in async callers.
    fileprivate func checkedOperation(within limits: RequestLimits) throws -> Tree.Operation {
        let operation = Tree.Operation.transaction(try Tree.Transaction(self, room: limits.operations))
        try operation.check()
        return operation
    }
}
