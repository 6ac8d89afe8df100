import EtcdMessages
import Flotilla
import Synchronization

/// One cluster, and the newest state that this gateway has shown of it. A restored cluster gets a new link.
final class StoreLink: Sendable {
    private struct Seen {
        var index = LogIndex.zero
        var term = Term.zero
        var revision: Int64 = 0
    }

    let tree: ClusterClient<Tree>
    let members: MemberList
    let alarm = SpaceAlarm()
    let events = EventCache()
    /// Long answers are collected one after the other. Side by side they would fill the buffer before any is whole.
    /// These turns pass on after a second, so a slow client can't keep them.
    let longRanges: AsyncSemaphore
    let longRevisions: AsyncSemaphore
    /// A scan may have a long answer, and the store's other requests wait behind it.
    private let scans: AsyncSemaphore
    /// Scans that need no leader must not wait behind those that wait for one.
    private let staleScans: AsyncSemaphore
    /// More commands at a time would gain no speed, and renewals of leases would wait behind them.
    private let commands: AsyncSemaphore
    private let clusterID: UInt64
    let memberID: UInt64
    private let seen = Mutex(Seen())

    /// - Parameter tree: it must be pinned.
    init(to tree: ClusterClient<Tree>, _ members: MemberList) {
        (self.tree, self.members, memberID, clusterID) = (tree, members, members.own.memberID, members.own.clusterID)
        let loop = tree.client.eventLoop
        (longRanges, longRevisions) = (
            AsyncSemaphore(2, longest: .seconds(1), on: loop), AsyncSemaphore(1, longest: .seconds(1), on: loop)
        )
        (scans, staleScans, commands) = (
            AsyncSemaphore(8, on: loop), AsyncSemaphore(8, on: loop), AsyncSemaphore(256, on: loop)
        )
    }

    /// The highest revision that this gateway knows of.
    var revision: Int64 { seen.withLock { $0.revision } }

    func header(at revision: Int64) -> ResponseHeader {
        var header = ResponseHeader()
        (header.clusterID, header.memberID, header.revision) = (clusterID, memberID, revision)
        header.raftTerm = seen.withLock { seen in
            seen.revision = max(seen.revision, revision)
            return seen.term.rawValue
        }
        return header
    }

    /// - Throws: also the tree's refusal.
    func process(_ command: Tree.Command) async throws -> Tree.Reply {
        let semaphore: AsyncSemaphore? =
            if case .keepAlive = command { nil } else { command.mayScan ? scans : commands }
        do {
            let result = try await semaphore.take(within: RequestLimits.time) { try await tree.process(command) }
            try accept(result.reply, result.index, result.term)
            return result.reply
        } catch let error as FlotillaError where error.code == .noRoom {
            alarm.noteRefusalOfNodes()
            throw error
        }
    }

    /// - Parameter mayBeStale: whether any member may answer that has all that this gateway has shown.
    /// - Throws: also the tree's refusal.
    func ask(
        _ query: Tree.Query, mayBeStale: Bool = false, timeout: Duration? = nil
    ) async throws -> QueryResult<Tree.Reply> {
        let (mayScan, time) = (query.mayScan, timeout ?? RequestLimits.time)
        let local =
            mayBeStale ? try await (mayScan ? staleScans : nil).take(within: time) { await askAnyMember(query) } : nil
        let result =
            if let local { local } else {
                try await (mayScan ? scans : nil).take(within: time) { try await tree.ask(query, timeout: timeout) }
            }
        try accept(result.answer, result.index, result.term)
        return result
    }

    /// - Returns: `nil` if the member is behind or silent. The leader is asked then.
    private func askAnyMember(_ query: Tree.Query) async -> QueryResult<Tree.Reply>? {
        let seen = seen.withLock { $0 }
        do {
            let result = try await tree.ask(
                query, consistency: .local, after: AppliedEntry(index: seen.index), timeout: .milliseconds(800))
            return result.answer.revision >= seen.revision ? result : nil
        } catch {
            if (error as? FlotillaError)?.code == .timeout { tree.avoidLaggingMember() }
            // An error that lasts comes again from the leader.
            return nil
        }
    }

    private func accept(_ reply: Tree.Reply, _ index: LogIndex, _ term: Term) throws {
        seen.withLock { seen in
            seen.revision = max(seen.revision, reply.revision)
            // After a shrink, a later term may have a lower index.
            guard (term, index) > (seen.term, seen.index) else { return }
            seen.term = term
            seen.index = index
        }
        if case .refused(let refusal) = reply.outcome { throw refusal }
    }
}

extension AsyncSemaphore? {
    /// Without turns, the work runs at once.
    fileprivate func take<Value>(within time: Duration, _ work: () async throws -> Value) async throws -> Value {
        guard let semaphore = self else { return try await work() }
        return try await semaphore.take(within: time, work)
    }
}
