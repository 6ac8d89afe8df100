import EtcdMessages
import Flotilla
import SwiftProtobuf

/// Puts, deletes and transactions.
extension Call {
    func put(_ request: PutRequest) async throws -> PutResponse {
        let reply = try await process(.perform(.put(Tree.Put(request))))
        return try PutResponse(reply.outcome, header: link.header(at: reply.revision))
    }

    func delete(_ request: DeleteRangeRequest) async throws -> DeleteRangeResponse {
        let reply = try await process(.perform(.delete(Tree.Delete(request))))
        return try DeleteRangeResponse(reply.outcome, header: link.header(at: reply.revision))
    }

    func transact(_ request: TxnRequest) async throws -> TxnResponse {
        let operation = try request.checkedOperation(within: limits)
        let ranges: [RangeRequest] = (request.success + request.failure).compactMap {
            if case .requestRange(let range)? = $0.request { range } else { nil }
        }
        guard ranges.count == request.success.count + request.failure.count else {
            return try response(to: await process(.perform(operation)))
        }
        let mayBeStale = !ranges.isEmpty && ranges.allSatisfy(\.serializable)
        do {
            return try response(to: await link.ask(.perform(operation), mayBeStale: mayBeStale).answer)
        } catch let refusal as Tree.Refusal where refusal.reason == .tooLarge {
            return try await restartingAfterCompaction { try await readInPages(request, mayBeStale: mayBeStale) }
        }
    }

    private func response(to reply: Tree.Reply) throws -> TxnResponse {
        try TxnResponse(reply.outcome, header: link.header(at: reply.revision))
    }

    /// Decides the compares first, and then reads each range at that revision.
    private func readInPages(_ request: TxnRequest, mayBeStale: Bool) async throws -> TxnResponse {
        let compares = Tree.Query.perform(
            .transaction(try Tree.Transaction(request, room: limits.operations, skipsRanges: true)))
        var response = try response(to: await link.ask(compares, mayBeStale: mayBeStale).answer)
        for (position, operation) in (response.succeeded ? request.success : request.failure).enumerated() {
            var pinned = operation.requestRange
            if pinned.revision == 0 { pinned.revision = response.header.revision }
            let bytes = try await range(pinned)
            try memory.add(bytes.count)
            var answer = try RangeResponse(serializedBytes: bytes)
            answer.header = response.responses[position].responseRange.header
            response.responses[position].responseRange = answer
        }
        return response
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
