import FlotillaMachine
import FlotillaWire
import NIOCore

/// The member that must apply a command before `process(_:replyFrom:timeout:)` returns.
public enum Replier: Equatable, Sendable {
    /// The leader, which is the first member to apply a command.
    case leader
    /// The voter on the client's ``ClientConfiguration/home`` node, or the leader if there is no such voter.
    case local
    /// The member on the given node, or the leader if that node hosts no member of the cluster.
    case member(NodeName)
}

/// A command that the leader has appended to its Raft log, but that may not be committed yet.
public struct AppendedCommand: Equatable, Sendable {
    /// The index and term of the command's log entry.
    public var entry: AppliedEntry
    /// The member ID of the leader that appended the command.
    public var server: ServerUID
}

extension ClusterClient {
    /// Applies a command, and waits until a specific member has also applied the command.
    ///
    /// Use this method when a later local query on that member must see the command's effect.
    ///
    /// - Parameters:
    ///   - command: The command to apply.
    ///   - replier: The member to wait for.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The state machine's reply and the command's position in the Raft log.
    /// - Throws: The same errors as `process(_:timeout:)`. The code is `replyGone` if the cluster applied the command,
    ///   but the member did not confirm in time, the member is unreachable, or the task was cancelled while waiting for
    ///   the member. Do not resend the command in that case.
    @discardableResult
    public func process(
        _ command: Machine.Command, replyFrom replier: Replier, timeout: Duration? = nil
    ) async throws -> CommandResult<Machine.Reply> {
        let deadline = client.deadline(timeout)
        var result = try await process(command, timeout: timeout)
        guard let node = replier.node(of: client), result.leader?.node != node else { return result }
        do {
            let located = try await location(timeout: client.timeLeft(until: deadline))
            let members = located.configuration.members
            guard let member = members.first(where: { $0.id.node == node }), replier != .local || member.isVoter else {
                return result
            }
            try await waitUntilApplied(AppliedEntry(index: result.index), by: member, deadline)
            result.server = member.uid
        } catch {
            throw FlotillaError(
                .replyGone,
                """
                the command was applied at \(result.index), but node \(node) has not confirmed it: \(error.reasonOfEnd)
                """)
        }
        return result
    }

    /// Appends a command to the leader's Raft log, without waiting for the command to be committed.
    ///
    /// The command can still be lost if the leader changes. To learn the outcome, pass the returned
    /// ``AppendedCommand/entry`` to `waitUntilApplied(_:on:timeout:)`.
    ///
    /// - Throws: The same errors as `process(_:timeout:)`.
    public func append(_ command: Machine.Command, timeout: Duration? = nil) async throws -> AppendedCommand {
        var item = ByteBuffer()
        CommandItem.append(hasSession: client.configuration.exactlyOnce, mode: .afterAppend, into: &item) {
            command.encode(into: &$0)
        }
        let raw = try await submit(item, .command, timeout)
        return AppendedCommand(entry: AppliedEntry(index: raw.index, term: raw.term), server: raw.server)
    }

    /// Waits until a member has applied a log entry.
    ///
    /// - Parameters:
    ///   - entry: The index and term of the entry. A term of zero matches any entry at the index.
    ///   - node: The node that hosts the member, or `nil` for the leader.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `timeout` if the member has not applied the entry in time. The member may still apply the entry later.
    ///   - `overwritten` if the log has an entry from another term at this index. The command will never be applied.
    ///   - `outcomeUnknown` if the term cannot be checked, because the entry was compacted into a snapshot and the
    ///     leader has changed since.
    ///   - `unknownMember` if the cluster has no member on `node`.
    public func waitUntilApplied(
        _ entry: AppliedEntry, on node: NodeName? = nil, timeout: Duration? = nil
    ) async throws {
        let deadline = client.deadline(timeout)
        if let node {
            return try await waitUntilApplied(entry, by: try await member(on: node, timeout: timeout), deadline)
        }
        try await askUntilApplied(until: deadline) {
            try await askLeader(deadline) { leader in
                .awaitApplied(leader, entry, timeoutMilliseconds: deadline.millisecondsLeft)
            }
        }
    }

    private func waitUntilApplied(_ entry: AppliedEntry, by member: Member, _ deadline: NIODeadline) async throws {
        try await askUntilApplied(until: deadline) {
            let request = ClientRequest.awaitApplied(
                member.uid, entry, timeoutMilliseconds: deadline.millisecondsLeft)
            return try await client.send(request, to: member, deadline)
        }
    }

    /// Repeats a request until the deadline, because a node times out each request after at most one minute.
    private func askUntilApplied(until deadline: NIODeadline, _ ask: () async throws -> ClientResponse) async throws {
        while true {
            do {
                let response = try await ask()
                if case .error(let error) = response { throw error }
                guard case .done = response else { throw response.unexpected }
                return
            } catch let error as FlotillaError {
                guard error.code == .timeout, deadline > .now() + .milliseconds(1) else { throw error }
                try Task.checkCancellation()
            }
        }
    }

    /// Reads an entry from a member's Raft log, whether or not the entry is committed.
    ///
    /// - Parameters:
    ///   - index: The index of the entry.
    ///   - node: The node that hosts the member, or `nil` for the leader.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The entry, or `nil` if the member has no entry at the index or has compacted the entry into a
    ///   snapshot.
    /// - Throws: `FlotillaError` with the code `unknownMember` if the cluster has no member on `node`.
    public func entry(at index: LogIndex, on node: NodeName? = nil, timeout: Duration? = nil) async throws -> LogEntry?
    {
        let deadline = client.deadline(timeout)
        let response: ClientResponse
        if let node {
            let member = try await member(on: node, timeout: timeout)
            let request = ClientRequest.readEntry(member.uid, index, timeoutMilliseconds: deadline.millisecondsLeft)
            response = try await client.send(request, to: member, deadline)
        } else {
            response = try await askLeader(deadline) { leader in
                .readEntry(leader, index, timeoutMilliseconds: deadline.millisecondsLeft)
            }
        }
        guard case .entryRead(let entry) = response else { throw response.unexpected }
        return entry
    }
}

extension Replier {
    /// The node whose member must have applied the command; `nil` for the leader.
    fileprivate func node(of client: FlotillaClient) -> NodeName? {
        switch self {
        case .leader: nil
        case .local: client.configuration.home
        case .member(let node): node
        }
    }
}
