import FlotillaWire
import NIOCore

/// The name and ID of a member, and the address of the member's node.
package struct ServerPlace: Hashable, Sendable {
    /// The name of the member.
    package var id: ServerID
    /// The unique ID of the member and its stored data.
    package var uid: ServerUID
    /// The address of the member's node.
    package var address: NodeAddress

    /// Creates a value from a member's name, ID and node address.
    package init(id: ServerID, uid: ServerUID, address: NodeAddress) {
        self.id = id
        self.uid = uid
        self.address = address
    }
}

/// The calls that an archiver uses to back up snapshots and Raft logs, and to restore a cluster from a backup.
extension FlotillaClient {
    /// Waits until any member on a node takes a snapshot, and returns the snapshots taken since the previous call.
    ///
    /// - Parameters:
    ///   - number: The `SnapshotAnnouncements.number` that the previous call returned, or 0 for the first call.
    ///   - patience: How long to wait, up to one minute. The result is empty if no snapshot was taken in that time.
    /// - Throws: `FlotillaError` with the code `unreachable` if the node cannot be reached, or `unsupported` if the
    ///   node's release does not support the request.
    package func snapshotsTaken(
        at address: NodeAddress, since number: UInt64, patience: Duration
    ) async throws -> SnapshotAnnouncements {
        let milliseconds = UInt32(clamping: patience.timeAmount.nanoseconds / 1_000_000)
        let request = ArchiveRequest.watch(after: number, timeoutMilliseconds: milliseconds)
        let deadline = NIODeadline.now() + patience.timeAmount + configuration.timeout.timeAmount
        guard case .announced(let news) = try await archive(request, at: address, deadline) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return news
    }

    /// Reads one chunk of a member's snapshot.
    ///
    /// The chunks of the snapshot file come first, followed by the log entries that the snapshot still refers to.
    ///
    /// - Parameter name: The snapshot to read, or `nil` for the newest snapshot.
    /// - Returns: The chunk. Its content is `gone` if the member does not have the snapshot.
    /// - Throws: `FlotillaError`. If the code is `busy`, retry after a short delay.
    package func readSnapshot(
        _ name: SnapshotName?, at position: SnapshotPosition, of server: ServerPlace, timeout: Duration? = nil
    ) async throws -> SnapshotRead {
        let request = ArchiveRequest.readSnapshot(server.uid, name, position)
        guard case .snapshot(let part) = try await archive(request, to: server, deadline(timeout)) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return part
    }

    /// Reads committed entries from a member's Raft log, and waits if the first entry is not committed yet.
    ///
    /// - Parameters:
    ///   - index: The index of the first entry to read.
    ///   - patience: How long to wait, up to one minute. The result is empty if no entry was committed in that time.
    /// - Throws: `FlotillaError` if the request fails.
    package func readLog(
        from index: LogIndex, of server: ServerPlace, patience: Duration
    ) async throws -> LogRead {
        let milliseconds = UInt32(clamping: patience.timeAmount.nanoseconds / 1_000_000)
        let request = ArchiveRequest.readLog(server.uid, from: index, timeoutMilliseconds: milliseconds)
        let deadline = NIODeadline.now() + patience.timeAmount + configuration.timeout.timeAmount
        guard case .log(let read) = try await archive(request, to: server, deadline) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return read
    }

    /// Takes a snapshot of a member's state machine, and waits until the snapshot is durable.
    ///
    /// The call does nothing if the member has applied no entries since its last snapshot.
    ///
    /// - Throws: `FlotillaError` with the code `unsupported` if the state machine does not support snapshots or cannot
    ///   encode its current state. After a `timeout`, the snapshot may still complete.
    package func takeSnapshot(of server: ServerPlace, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let request = ClientRequest.takeSnapshot(server.uid, timeoutMilliseconds: deadline.millisecondsLeft)
        let response = try await send(request, to: server.address, of: server.id.node, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Creates the staged member of a restore.
    ///
    /// Next, send the member a snapshot with `restorePart` and log entries with `restoreEntries`, and call `decideRestore`.
    ///
    /// - Throws: `FlotillaError` with the code `unknownMachine` if the state machine is not registered on the node.
    package func restoreServer(
        _ request: ArchiveRequest.RestoreServer, at address: NodeAddress, timeout: Duration? = nil
    ) async throws {
        let deadline = deadline(timeout)
        var request = request
        request.timeoutMilliseconds = deadline.millisecondsLeft
        let response = try await send(.archive(.restoreServer(request)), to: address, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Sends one chunk of a snapshot to a member that is being restored.
    ///
    /// - Returns: The position of the next chunk to send, or `nil` when the member has received the whole snapshot and
    ///   has restored its state machine.
    /// - Throws: `FlotillaError`. If the code is `busy`, resend the same chunk after a short delay.
    package func restorePart(
        _ content: SnapshotPart.Content, at position: SnapshotPosition, of name: SnapshotName, to server: ServerPlace,
        timeout: Duration? = nil
    ) async throws -> SnapshotPosition? {
        let request = ArchiveRequest.restorePart(server.uid, name, position, content)
        guard case .restored(let next) = try await archive(request, to: server, deadline(timeout)) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return next
    }

    /// Sends log entries that follow the snapshot to a member that is being restored, and waits until they are applied.
    ///
    /// - Parameter entries: Concatenated encoded entries, with consecutive indexes and non-decreasing terms.
    /// - Throws: `FlotillaError` with the code `halted` if the state machine fails. If the code is `busy`, the member
    ///   accepted none of the entries.
    package func restoreEntries(
        _ entries: ByteBuffer, to server: ServerPlace, timeout: Duration? = nil
    ) async throws {
        let deadline = deadline(timeout)
        let request = ArchiveRequest.restoreEntries(
            server.uid, entries, timeoutMilliseconds: deadline.millisecondsLeft)
        let response = try await send(.archive(request), to: server.address, of: server.id.node, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Makes a node carry out a decision about its staged member, and waits until it has done so.
    ///
    /// - Throws: `FlotillaError` with the code `noLeader` if the node has dropped the decision and nothing was deleted.
    ///   After a `timeout`, the node continues.
    package func decideRestore(_ decision: RestoreDecision, of server: ServerPlace, timeout: Duration) async throws {
        // The node responds first, because its error says what it is waiting for.
        let request = ArchiveRequest.decideRestore(
            server.uid, decision, timeoutMilliseconds: deadline(timeout).millisecondsLeft)
        let response = try await send(.archive(request), to: server.address, of: server.id.node, deadline(timeout * 2))
        guard case .done = response else { throw response.unexpected }
    }

    /// Returns the members of a cluster according to `leader`, without looking for the cluster by its name.
    package func members(ledBy leader: ServerPlace, timeout: Duration) async throws -> MemberList {
        let response = try await send(.members(leader.uid), to: leader.address, of: leader.id.node, deadline(timeout))
        guard case .memberList(let list) = response else { throw response.unexpected }
        return list
    }

    /// Waits until a member has applied the entry at `index`.
    package func waitUntilApplied(_ index: LogIndex, by server: ServerPlace, timeout: Duration) async throws {
        let request = ClientRequest.awaitApplied(
            server.uid, AppliedEntry(index: index), timeoutMilliseconds: deadline(timeout).millisecondsLeft)
        let response = try await send(request, to: server.address, of: server.id.node, deadline(timeout * 2))
        guard case .done = response else { throw response.unexpected }
    }

    /// Returns the status of a staged member, or `nil` if its node has no such member.
    package func status(ofStaged server: ServerPlace, timeout: Duration) async throws -> NodeOverview.Server? {
        try await firstPageOfOverview(at: server.address, timeout: timeout).restores.first { $0.uid == server.uid }
    }

    /// Makes a frozen copy an ordinary cluster, and waits until it has a leader. Does nothing to any other cluster.
    package func unfreezeCluster(_ name: ClusterName) async throws {
        let deadline = deadline(nil)
        let response = try await anyCluster(name).askLeader(deadline) {
            .archive(.unfreeze($0, timeoutMilliseconds: deadline.millisecondsLeft))
        }
        guard case .done = response else { throw response.unexpected }
    }

    private func archive(
        _ request: ArchiveRequest, to server: ServerPlace, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ArchiveResponse {
        try await archive(request, at: server.address, of: server.id.node, deadline)
    }

    private func archive(
        _ request: ArchiveRequest, at address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ArchiveResponse {
        let response = try await send(.archive(request), to: address, of: node, deadline)
        guard case .archive(let answer) = response else { throw response.unexpected }
        return answer
    }

    private static func unexpectedAnswer(to request: ArchiveRequest) -> FlotillaError {
        FlotillaError(
            .internalError, "the node sent an unexpected response to a frame of type \(request.frameType)")
    }
}

extension FlotillaClient {
    /// Asks a member to retain its Raft log from `index` onwards, as `readLog` does, but without transferring entries.
    package func holdLog(from index: LogIndex, of server: ServerPlace) async throws {
        let request = ClientRequest.archive(.readLog(server.uid, from: index, timeoutMilliseconds: 0))
        let deadline = NIODeadline.now() + configuration.timeout.timeAmount
        let _: ClientResponse = try await onLoop { core, complete in
            core.send(
                .flagged(request), to: server.address, node: server.id.node, deadline: deadline, complete: complete)
        }
    }

    /// Returns whether a node has recorded the deletion of a cluster. A result of `false` is inconclusive, because the
    /// node may not have learned of the deletion.
    package func knowsDeletion(
        of cluster: ClusterID, named name: ClusterName, at address: NodeAddress, by deadline: NIODeadline
    ) async throws -> Bool {
        try await inspect(name, cluster, at: address, deadline).isDeleted
    }

    /// Extends request deadlines by up to one minute while large responses are arriving on the same connection. On a
    /// slow network, requests would otherwise time out and be retried while their first responses still use the
    /// bandwidth.
    package func waitBehindLongAnswers() { eventLoop.execute { [core] in core.value.waitsBehindLongAnswers = true } }
}
