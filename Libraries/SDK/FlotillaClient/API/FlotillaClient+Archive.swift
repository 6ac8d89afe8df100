import FlotillaWire
import NIOCore

/// The name and identity of a server, and the address of its node.
@_documentation(visibility: internal)
public struct ServerPlace: Hashable, Sendable {
    public var id: ServerID
    /// The identity of its storage.
    public var uid: ServerUID
    /// The address of its node.
    public var address: NodeAddress

    public init(id: ServerID, uid: ServerUID, address: NodeAddress) {
        self.id = id
        self.uid = uid
        self.address = address
    }
}

/// Calls for archivers: reading snapshots and logs to back clusters up, and restoring a cluster from them.
extension FlotillaClient {
    /// Waits until a server of a node has taken a snapshot, and returns all snapshots since the last call.
    ///
    /// - Parameters:
    ///   - number: `SnapshotAnnouncements.number` of the last call; 0 for the first one.
    ///   - patience: how long to wait, a minute at most. If there was no snapshot, the result has none.
    /// - Throws: `FlotillaError`, for example `unreachable`, or `unsupported` from a node of an older release.
    @_documentation(visibility: internal)
    public func snapshotsTaken(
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

    /// Reads a chunk of a server's snapshot. The chunks of the file come first, then the live log entries.
    ///
    /// - Parameter name: the snapshot; `nil` for the newest one.
    /// - Returns: the chunk. Its content is `gone` if the server does not have the snapshot (any more).
    /// - Throws: `FlotillaError`, for example `busy`: try again in a moment.
    @_documentation(visibility: internal)
    public func readSnapshot(
        _ name: SnapshotName?, at position: SnapshotPosition, of server: ServerPlace, timeout: Duration? = nil
    ) async throws -> SnapshotRead {
        let request = ArchiveRequest.readSnapshot(server.uid, name, position)
        guard case .snapshot(let part) = try await archive(request, at: server.address, deadline(timeout)) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return part
    }

    /// Reads committed entries of a server's log. If there is none yet, waits for one.
    ///
    /// - Parameters:
    ///   - index: the index of the first entry.
    ///   - patience: how long to wait, a minute at most. If no entry was committed, the result has none.
    /// - Throws: `FlotillaError`.
    @_documentation(visibility: internal)
    public func readLog(
        from index: LogIndex, of server: ServerPlace, patience: Duration
    ) async throws -> LogRead {
        let milliseconds = UInt32(clamping: patience.timeAmount.nanoseconds / 1_000_000)
        let request = ArchiveRequest.readLog(server.uid, from: index, timeoutMilliseconds: milliseconds)
        let deadline = NIODeadline.now() + patience.timeAmount + configuration.timeout.timeAmount
        guard case .log(let read) = try await archive(request, at: server.address, deadline) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return read
    }

    /// Has a server take a snapshot of its state machine, unless nothing was applied since its last one. Returns once
    /// the snapshot is durable.
    ///
    /// - Throws: `FlotillaError`, for example `unsupported` if the state machine has no snapshots, or `timeout`: the
    ///   snapshot may still be completed.
    @_documentation(visibility: internal)
    public func takeSnapshot(of server: ServerPlace, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let request = ClientRequest.takeSnapshot(server.uid, timeoutMilliseconds: deadline.millisecondsLeft)
        let response = try await send(request, to: server.address, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Makes the first server of a cluster that is restored from an archive. The server then waits for a snapshot
    /// (`restorePart`) and for log entries (`restoreEntries`).
    ///
    /// - Throws: `FlotillaError`, for example `clusterExists` or `unknownMachine`.
    @_documentation(visibility: internal)
    public func restoreServer(
        _ request: ArchiveRequest.RestoreServer, at address: NodeAddress, timeout: Duration? = nil
    ) async throws {
        let deadline = deadline(timeout)
        var request = request
        request.timeoutMilliseconds = deadline.millisecondsLeft
        let response = try await send(.archive(.restoreServer(request)), to: address, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Sends a chunk of the snapshot to a server that is being restored.
    ///
    /// - Returns: where the next chunk must begin; `nil` once the server has the whole snapshot and has restored its
    ///   state machine.
    /// - Throws: `FlotillaError`, for example `busy`: send the same chunk again in a moment.
    @_documentation(visibility: internal)
    public func restorePart(
        _ content: SnapshotPart.Content, at position: SnapshotPosition, of name: SnapshotName, to server: ServerPlace,
        timeout: Duration? = nil
    ) async throws -> SnapshotPosition? {
        let request = ArchiveRequest.restorePart(server.uid, name, position, content)
        guard case .restored(let next) = try await archive(request, at: server.address, deadline(timeout)) else {
            throw Self.unexpectedAnswer(to: request)
        }
        return next
    }

    /// Sends log entries that follow the snapshot to a server that is being restored, and returns once they are
    /// applied. The last entry of all must be a configuration in which the server votes. It can lead from then on.
    ///
    /// - Parameter entries: encoded entries back to back, with consecutive indexes and terms that don't fall.
    /// - Throws: `FlotillaError`, for example `halted` if the state machine fails, or `busy`: no entry was accepted.
    @_documentation(visibility: internal)
    public func restoreEntries(
        _ entries: ByteBuffer, to server: ServerPlace, timeout: Duration? = nil
    ) async throws {
        let deadline = deadline(timeout)
        let request = ArchiveRequest.restoreEntries(
            server.uid, entries, timeoutMilliseconds: deadline.millisecondsLeft)
        let response = try await send(.archive(request), to: server.address, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    private func archive(
        _ request: ArchiveRequest, at address: NodeAddress, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ArchiveResponse {
        let response = try await send(.archive(request), to: address, deadline)
        guard case .archive(let answer) = response else { throw response.unexpected }
        return answer
    }

    private static func unexpectedAnswer(to request: ArchiveRequest) -> FlotillaError {
        FlotillaError(
            .internalError, "the node sent an unexpected response to a frame of type \(request.frameType)")
    }
}

extension FlotillaClient {
    /// Has a server keep its log from an index on, as `readLog` does, but without sending entries. Nodes before 0.4 send them.
    package func holdLog(from index: LogIndex, of server: ServerPlace) async throws {
        let request = ClientRequest.archive(.readLog(server.uid, from: index, timeoutMilliseconds: 0))
        let deadline = NIODeadline.now() + configuration.timeout.timeAmount
        let _: ClientResponse = try await onLoop { core, complete in
            core.send(.flagged(request), to: server.address, deadline: deadline, complete: complete)
        }
    }

    /// Whether a node has stored the end of a cluster. `false` proves nothing: the node may not know.
    package func knowsDeletion(
        of cluster: ClusterID, named name: ClusterName, at address: NodeAddress, by deadline: NIODeadline
    ) async throws -> Bool {
        try await inspect(name, cluster, at: address, deadline)?.isDeleted ?? false
    }

    /// Gives requests up to a minute more while long answers arrive on their connection. On a slow link they would
    /// otherwise time out and be repeated, while their first answers still fill the link.
    package func waitBehindLongAnswers() { eventLoop.execute { [core] in core.value.waitsBehindLongAnswers = true } }
}
