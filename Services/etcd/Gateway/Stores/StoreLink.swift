import EtcdMessages
import Flotilla
import NIOCore
import Synchronization

/// The gateway's access to one store's cluster. Tracks the newest revision and log index that the gateway has seen, so
/// that later reads are never older. A restored cluster gets a new link.
final class StoreLink: Sendable {
    /// A reply from the tree, with the log index and term at which it was produced. The values in a page are slices
    /// that keep the whole page in memory.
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
        var leaderAnswers = 0
    }

    let tree: ClusterClient<Tree>
    /// The same cluster, reached over connections that carry no keys or values.
    let control: ClusterClient<Tree>
    let members: MemberList
    let alarm = SpaceAlarm()
    let events = EventCache()
    /// Limits how many multi-page range reads run concurrently while the store is buffering a lot of data. These reads
    /// could otherwise reach `buffer-max-bytes` before any response is complete. `longRevisions` does the same for
    /// watches that deliver a large revision. Each permit expires after one second, so a slow client cannot block other
    /// clients.
    let longRanges: AsyncSemaphore
    let longRevisions: AsyncSemaphore
    /// Limits concurrent scans, which are requests that may read many keys. A scan can have a large response, which
    /// delays the store's other requests.
    private let scans: AsyncSemaphore
    /// Limits concurrent serializable scans. They have their own semaphore, so that they do not queue behind scans that
    /// are waiting for a leader.
    private let staleScans: AsyncSemaphore
    let commands: CommandWindow<StoreRequest>
    /// Limits the commands that grant and revoke leases.
    let leaseCommands: CommandWindow<StoreRequest>
    let snapshots: AsyncSemaphore
    private let clusterID: UInt64
    let memberID: UInt64
    private let seen = Mutex(Seen())

    /// Creates a link to a store's cluster.
    ///
    /// - Parameter tree: A handle that `pinned()` has bound to the cluster's ID.
    init(
        to tree: ClusterClient<Tree>, control: ClusterClient<Tree>, _ members: MemberList,
        isOtherStoreInUse: @escaping @Sendable () -> Bool
    ) {
        self.control = control
        (self.tree, self.members, memberID, clusterID) = (tree, members, members.own.memberID, members.own.clusterID)
        let loop = tree.client.eventLoop
        (longRanges, longRevisions) = (
            AsyncSemaphore(2, longest: .seconds(1), on: loop), AsyncSemaphore(1, longest: .seconds(1), on: loop)
        )
        (scans, staleScans) = (AsyncSemaphore(8, on: loop), AsyncSemaphore(8, on: loop))
        commands = CommandWindow(on: loop, isOtherStoreInUse: isOtherStoreInUse)
        leaseCommands = CommandWindow(on: loop, isOtherStoreInUse: isOtherStoreInUse)
        snapshots = AsyncSemaphore(1, on: loop)
    }

    /// The highest revision that this gateway knows of.
    var revision: Int64 { seen.withLock { $0.revision } }

    /// The number of responses that a leader has sent.
    private var leaderAnswers: Int { seen.withLock { $0.leaderAnswers } }

    /// Returns whether the store has a leader. Takes at most 1.5 seconds.
    ///
    /// A linearizable query also times out if the leader is busy with replication. A leader steps down when it loses
    /// its majority, so any other response from the leader is then sufficient.
    func probeLeader() async -> Bool {
        let before = leaderAnswers
        // Only the count of responses matters, so the errors are ignored.
        if (try? await ask(.revision, timeout: .seconds(1))) == nil, leaderAnswers == before {
            _ = await findLeader()
        }
        return leaderAnswers > before
    }

    /// Returns the member that says that it is the leader, or `nil` after any error. The member that answers a
    /// linearizable query may be a follower.
    func findLeader() async -> ServerID? {
        let outcome = await StoreRequest(.revision, to: self, .leader, timeout: .milliseconds(500)).outcome()
        return try? note(Answer(outcome.get())).source.leader
    }

    func header(at revision: Int64) -> ResponseHeader {
        var header = ResponseHeader()
        (header.clusterID, header.memberID, header.revision) = (clusterID, memberID, revision)
        header.raftTerm = seen.withLock { seen in
            seen.revision = max(seen.revision, revision)
            return seen.term.rawValue
        }
        return header
    }

    /// Sends a command to the store, and returns the reply.
    ///
    /// - Throws: `Tree.Refusal` if the tree rejects the command, or the Flotilla client's error.
    func process(_ command: Tree.Command) async throws -> Tree.Reply {
        let semaphore = command.mayScan ? scans : nil
        return try accept(
            await semaphore.withPermit(within: RequestLimits.time) {
                await StoreRequest(command, to: self).outcome(under: semaphore)
            })
    }

    /// Runs a query on the store. The query is linearizable unless `mayBeStale` is set.
    ///
    /// - Parameter mayBeStale: Whether any member may run the query, provided that the member has applied everything
    ///   that this gateway has seen.
    /// - Parameter count: A key count to send to the leader immediately before the query, under the same scan permit.
    /// - Throws: `Tree.Refusal` if the tree rejects the query, or the Flotilla client's error.
    func ask(
        _ query: Tree.Query, mayBeStale: Bool = false, timeout: TimeAmount = RequestLimits.time,
        beside count: EarlyCount? = nil
    ) async throws -> Answer {
        let mayScan = query.mayScan
        if mayBeStale,
            let local = try await (mayScan ? staleScans : nil).withPermit(
                within: timeout, { await askAnyMember(query, under: mayScan ? staleScans : nil) })
        {
            return try note(local, isFromLeader: false)
        }
        let result = try await (mayScan ? scans : nil).withPermit(within: timeout) {
            count?.send(to: self)
            defer { count?.cancel() }
            return try await StoreRequest(query, to: self, timeout: timeout).outcome(under: mayScan ? scans : nil).get()
        }
        return try note(Answer(result))
    }

    /// Reads a page at a revision that this gateway has already seen. Past revisions are identical on all members, so
    /// the leader does not need to confirm its leadership with a quorum.
    func readPast(_ read: Tree.Read) async throws -> Answer {
        let entry = AppliedEntry(index: seen.withLock { $0.index })
        let result = try await scans.withPermit(within: Duration(RequestLimits.time)) {
            try await StoreRequest(.page(read), to: self, .leader, after: entry).outcome(under: scans).get()
        }
        return try note(Answer(result))
    }

    /// Runs a query on any member that has applied `index`. The result may lack acknowledged writes.
    func askSurvivor(_ query: Tree.Query, after index: LogIndex) async throws -> Answer {
        try Answer(
            try await scans.withPermit(within: Duration(RequestLimits.time)) {
                try await StoreRequest(query, to: self, .local, after: AppliedEntry(index: index)).outcome(under: scans)
                    .get()
            })
    }

    /// Runs a local query on any member, and accepts the result only if it is at least as new as everything that this
    /// gateway has seen.
    ///
    /// - Returns: `nil` if the member is lagging or does not respond. The caller then asks the leader.
    private func askAnyMember(_ query: Tree.Query, under semaphore: AsyncSemaphore?) async -> Answer? {
        let seen = seen.withLock { $0 }
        do {
            let result = try await StoreRequest(
                query, to: self, .local, after: AppliedEntry(index: seen.index), timeout: .milliseconds(800)
            ).outcome(under: semaphore).get()
            let answer = try Answer(result)
            return answer.reply.withoutItems.revision >= seen.revision ? answer : nil
        } catch {
            if (error as? FlotillaError)?.code == .timeout {
                for handle in [tree, control] { handle.avoidLaggingMember() }
            }
            // The error can be ignored. The caller asks the leader next, which fails again if the error is permanent.
            return nil
        }
    }

    /// Decodes the result of a `StoreRequest`, and records its revision and log index as seen.
    ///
    /// - Throws: The request's error, or `Tree.Refusal` if the tree rejected the request.
    func accept(_ outcome: Result<RawResult, any Error>) throws -> Tree.Reply {
        if case .failure(let error as FlotillaError) = outcome, error.code == .noRoom { alarm.noteRefusalOfNodes() }
        return try note(Answer(outcome.get())).answer
    }

    private func note(_ answer: Answer, isFromLeader: Bool = true) throws -> Answer {
        let (reply, index, term) = (answer.reply.withoutItems, answer.source.index, answer.source.term)
        seen.withLock { seen in
            seen.revision = max(seen.revision, reply.revision)
            if isFromLeader { seen.leaderAnswers += 1 }
            // Compare the term first, because a later term can have a lower index after a recovery with `server
            // shrink`.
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
