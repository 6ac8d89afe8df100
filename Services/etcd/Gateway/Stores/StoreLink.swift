import EtcdMessages
import Flotilla
import NIOCore
import Synchronization

/// One cluster, and the newest state that this gateway has shown of it. A restored cluster gets a new link.
final class StoreLink: Sendable {
    /// A reply of the tree, and the state that it is from. The values of a page share the memory of all of it.
    struct Answer {
        let reply: Tree.LazyReply
        let source: RawResult

        init(_ source: RawResult) throws { (reply, self.source) = (try Tree.LazyReply(source.reply), source) }

        var answer: Tree.Reply { get throws { try reply.whole() } }
    }

    private struct Seen {
        var index = LogIndex.zero
        var term = Term.zero
        var revision: Int64 = 0
    }

    let tree: ClusterClient<Tree>
    let members: MemberList
    let alarm = SpaceAlarm()
    let events = EventCache()
    /// In a busy store, long answers are collected one after the other. Side by side they would fill the buffer before any is whole.
    /// These turns pass on after a second, so a slow client can't keep them.
    let longRanges: AsyncSemaphore
    let longRevisions: AsyncSemaphore
    /// A scan may have a long answer, and the store's other requests wait behind it.
    private let scans: AsyncSemaphore
    /// Scans that need no leader must not wait behind those that wait for one.
    private let staleScans: AsyncSemaphore
    let commands: CommandWindow<StoreRequest>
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
            AsyncSemaphore(8, on: loop), AsyncSemaphore(8, on: loop), CommandWindow(on: loop)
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
        try accept(
            await (command.mayScan ? scans : nil).withPermit(within: RequestLimits.time) {
                await StoreRequest(command, to: self).outcome()
            })
    }

    /// - Parameter mayBeStale: whether any member may answer that has all that this gateway has shown.
    /// - Parameter count: it goes to the leader right before the query, in the same turn.
    /// - Throws: also the tree's refusal.
    func ask(
        _ query: Tree.Query, mayBeStale: Bool = false, timeout: TimeAmount = RequestLimits.time,
        beside count: EarlyCount? = nil
    ) async throws -> Answer {
        let mayScan = query.mayScan
        if mayBeStale,
            let local = try await (mayScan ? staleScans : nil).withPermit(
                within: timeout, { await askAnyMember(query) })
        {
            return try note(local)
        }
        let result = try await (mayScan ? scans : nil).withPermit(within: timeout) {
            count?.send(to: self)
            defer { count?.cancel() }
            return try await StoreRequest(query, to: self, timeout: timeout).outcome().get()
        }
        return try note(Answer(result))
    }

    /// Reads at a revision that this gateway has seen. The past is the same everywhere, so the leader need not confirm that it leads.
    func readPast(_ read: Tree.Read) async throws -> Answer {
        let entry = AppliedEntry(index: seen.withLock { $0.index })
        let result = try await scans.withPermit(within: Duration(RequestLimits.time)) {
            try await StoreRequest(.page(read), to: self, .leader, after: entry).outcome().get()
        }
        return try note(Answer(result))
    }

    /// - Returns: `nil` if the member is behind or silent. The leader is asked then.
    private func askAnyMember(_ query: Tree.Query) async -> Answer? {
        let seen = seen.withLock { $0 }
        do {
            let result = try await StoreRequest(
                query, to: self, .local, after: AppliedEntry(index: seen.index), timeout: .milliseconds(800)
            ).outcome().get()
            let answer = try Answer(result)
            return answer.reply.withoutItems.revision >= seen.revision ? answer : nil
        } catch {
            if (error as? FlotillaError)?.code == .timeout { tree.avoidLaggingMember() }
            // An error that lasts comes again from the leader.
            return nil
        }
    }

    /// Reads what has come of a request, and notes the state that it shows.
    ///
    /// - Throws: also the tree's refusal.
    func accept(_ outcome: Result<RawResult, any Error>) throws -> Tree.Reply {
        if case .failure(let error as FlotillaError) = outcome, error.code == .noRoom { alarm.noteRefusalOfNodes() }
        return try note(Answer(outcome.get())).answer
    }

    private func note(_ answer: Answer) throws -> Answer {
        let (reply, index, term) = (answer.reply.withoutItems, answer.source.index, answer.source.term)
        seen.withLock { seen in
            seen.revision = max(seen.revision, reply.revision)
            // After a shrink, a later term may have a lower index.
            guard (term, index) > (seen.term, seen.index) else { return }
            seen.term = term
            seen.index = index
        }
        if case .refused(let refusal) = reply.outcome { throw refusal }
        return answer
    }
}

extension AsyncSemaphore? {
    /// Runs `work` with a permit of the semaphore, or immediately if there is no semaphore.
    fileprivate func withPermit<Value>(within time: TimeAmount, _ work: () async throws -> Value) async throws -> Value
    {
        guard let semaphore = self else { return try await work() }
        return try await semaphore.withPermit(within: Duration(time), work)
    }
}
