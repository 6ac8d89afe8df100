import EtcdMessages
import Flotilla
import NIOCore

/// Ranges of any length. The first page fixes the revision, and the others read at it.
extension Call {
    func range(_ request: RangeRequest) throws -> CallPlan {
        var read = try Tree.Read(request)
        read.revision = max(0, read.revision)
        guard read.range.isSingleKey, !read.hasFilters, !request.serializable else {
            return .task { [read] in try await range(read, mayBeStale: request.serializable) }
        }
        return .request(StoreRequest(.page(read), to: link)) { call, reply in
            let answer = try call.response(to: reply)
            try call.memory.checkCapacity(for: answer.readableBytes)
            return answer
        }
    }

    /// - Parameter header: `nil` for that of the first page.
    func range(_ read: Tree.Read, mayBeStale: Bool, header: ResponseHeader? = nil) async throws -> ByteBuffer {
        func answer() async throws -> ByteBuffer {
            do { return try await collect(read, mayBeStale: mayBeStale, header, hasTurn: false) } catch is NeedsTurn {
                // It starts again, so that it holds no page while it waits.
                return try await link.longRanges.withPermit {
                    try await collect(read, mayBeStale: mayBeStale, header, hasTurn: true)
                }
            }
        }
        return try await read.revision > 0 ? answer() : restartingAfterCompaction(answer)
    }

    /// A client that reads the present does not expect to hear of a compaction.
    func restartingAfterCompaction<Value>(_ read: () async throws -> Value) async throws -> Value {
        let deadline = NIODeadline.now() + RequestLimits.time
        repeat {
            do { return try await read() } catch let refusal as Tree.Refusal where refusal.reason == .compacted {}
        } while .now() < deadline
        throw EtcdError.timedOut
    }

    private struct NeedsTurn: Error {}

    private func collect(
        _ read: Tree.Read, mayBeStale: Bool, _ header: ResponseHeader?, hasTurn: Bool
    ) async throws -> ByteBuffer {
        var pairs = RangePairs(for: read)
        var (next, header, count, reserved) = (pairs.firstRead, header, 0, 0)
        var isFirst = true
        let early = mayBeStale ? nil : EarlyCount(for: read)
        defer { memory.remove(reserved) }
        while true {
            let answer =
                try await exchange(&isFirst, with: false) || mayBeStale
                ? link.ask(.page(next), mayBeStale: mayBeStale, beside: early) : link.readPast(next)
            let reply = answer.reply.withoutItems
            let page = try reply.outcome.asPage()
            if page.next != nil, !hasTurn, !caller.tenant.meter.isNearlyEmpty { throw NeedsTurn() }
            let first = header ?? link.header(at: reply.revision)
            header = first
            if next.revision <= 0 { next.revision = reply.revision }
            count += page.count
            try pairs.add(answer.reply)
            try memory.add(pairs.byteCount - reserved)
            reserved = pairs.byteCount
            if let start = page.next, next.content == .count || !pairs.isComplete {
                next.range.start = start
                // One more item shows whether the limit cuts something off.
                if next.limit > 0 { next.limit = max(1, next.limit - answer.reply.itemCount) }
            } else if next.content != .count, pairs.isComplete || read.hasFilters {
                // The pages have not shown every key.
                if let all = early?.keys(at: next.revision) { return pairs.finish(header: first, count: all) }
                (next, count) = (Tree.Read(read.range, .count, at: next.revision), 0)
            } else {
                return pairs.finish(header: first, count: count)
            }
        }
    }
}
