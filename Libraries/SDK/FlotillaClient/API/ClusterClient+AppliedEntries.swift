import FlotillaMachine
import FlotillaWire
import NIOCore

/// The member that must have applied a command before `process` returns.
public enum Replier: Equatable, Sendable {
    /// The leader, which is the first to apply it.
    case leader
    /// The voter on the client's own node (`ClientConfiguration.home`), or the leader if there is none.
    case local
    /// The member on a node, or the leader if there is none.
    case member(NodeName)
}

/// A command that the leader has appended to its log. It may not be committed yet.
public struct AppendedCommand: Equatable, Sendable {
    /// The index and term of its entry.
    public var entry: AppliedEntry
    /// The leader that has appended it.
    public var server: ServerUID
}

extension ClusterClient {
    /// Has the cluster apply a command, and returns once a certain member has applied it too.
    ///
    /// - Throws: as `process(_:timeout:)`. Also `replyGone` if the cluster has applied the command, but the member did
    ///   not in time or can't be reached, or the task is cancelled by then. Don't send the command again then.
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

    /// Has the leader append a command, and returns at once. Whether the command will be committed is not known yet:
    /// see `waitUntilApplied(_:on:timeout:)`.
    ///
    /// - Throws: as `process(_:timeout:)`.
    public func append(_ command: Machine.Command, timeout: Duration? = nil) async throws -> AppendedCommand {
        var item = ByteBuffer()
        CommandItem.append(hasSession: client.configuration.exactlyOnce, mode: .afterAppend, into: &item) {
            command.encode(into: &$0)
        }
        let raw = try await submit(item, .command, timeout)
        return AppendedCommand(entry: AppliedEntry(index: raw.index, term: raw.term), server: raw.server)
    }

    /// Waits until a member has applied an entry.
    ///
    /// - Parameter node: the node of the member; `nil` for the leader.
    /// - Throws: `FlotillaError`:
    ///   - `timeout` if the member has not applied the entry in time.
    ///   - `overwritten` if the log has an entry of another term at this index: the command is never applied.
    ///   - `outcomeUnknown` if a snapshot has replaced the entry and the leader has changed since, so its term can't be
    ///     checked.
    ///   - `unknownMember` if the cluster has no member on that node.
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
            return try await client.send(request, to: member.address, deadline)
        }
    }

    /// Repeats a request until the deadline, since a node answers with `timeout` after a minute at most.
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

    /// Reads an entry of a member's log, committed or not.
    ///
    /// - Parameter node: the node of the member; `nil` for the leader.
    /// - Returns: `nil` if the member has no such entry, or a snapshot has replaced it.
    public func entry(at index: LogIndex, on node: NodeName? = nil, timeout: Duration? = nil) async throws -> LogEntry?
    {
        let deadline = client.deadline(timeout)
        let response: ClientResponse
        if let node {
            let member = try await member(on: node, timeout: timeout)
            let request = ClientRequest.readEntry(member.uid, index, timeoutMilliseconds: deadline.millisecondsLeft)
            response = try await client.send(request, to: member.address, deadline)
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
