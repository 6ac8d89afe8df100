import EtcdMessages
import Flotilla
import NIOCore

/// Serves etcd's Range call for results of any size, by reading pages from the tree. All pages are read at the revision
/// of the first page.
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

    /// Reads all pages of a range, and returns the encoded response.
    ///
    /// - Parameter header: The response header, or `nil` to use a header with the revision of the first page.
    func range(_ read: Tree.Read, mayBeStale: Bool, header: ResponseHeader? = nil) async throws -> ByteBuffer {
        func answer() async throws -> ByteBuffer {
            do { return try await collect(read, mayBeStale: mayBeStale, header, hasTurn: false) } catch is NeedsTurn {
                // The range needs several pages, and the store is already buffering a lot of data. Wait for a permit
                // from `longRanges` and read the range again from the start, so that no page occupies memory during the
                // wait.
                memory.keep(nil)
                return try await link.longRanges.withPermit {
                    let response = try await collect(read, mayBeStale: mayBeStale, header, hasTurn: true)
                    // The response occupies the buffer until the client has read it, so the turn lasts that long.
                    memory.keep(HeldPermit(of: link.longRanges))
                    return response
                }
            }
        }
        return try await read.revision > 0 ? answer() : restartingAfterCompaction(answer)
    }

    /// Runs a read of the current revision, and restarts the read if a compaction removes that revision between pages.
    /// A client that reads the current revision does not expect a compaction error.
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
                // Request at least one item even if the limit is reached, because an extra item shows that the limit
                // truncates the result.
                if next.limit > 0 { next.limit = max(1, next.limit - answer.reply.itemCount) }
            } else if next.content != .count, pairs.isComplete || read.hasFilters {
                // etcd reports the total number of keys in the range, but the limit or the filters have excluded some
                // keys from the pages. Use the count that `EarlyCount` requested alongside the first page if it has
                // arrived, and otherwise count the range now.
                if let all = early?.keys(at: next.revision) { return pairs.finish(header: first, count: all) }
                (next, count) = (Tree.Read(read.range, .count, at: next.revision), 0)
            } else {
                return pairs.finish(header: first, count: count)
            }
        }
    }
}
