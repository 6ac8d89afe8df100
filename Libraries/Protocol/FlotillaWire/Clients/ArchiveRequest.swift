import NIOCore

/// A request from an archiver, which backs up and restores clusters.
///
/// A backup uses `watch`, `readSnapshot` and `readLog`. A restore creates a staged member with `restoreServer`, uploads
/// the data with `restorePart` and `restoreEntries`, and ends with `decideRestore`.
package enum ArchiveRequest: Equatable, Sendable {
    /// Polls for new snapshots of the node's members. The node numbers its announcements of new snapshots, and `after`
    /// is the number from the previous response. The node responds with `announced` as soon as a later snapshot exists,
    /// or with an empty list at the timeout.
    case watch(after: UInt64, timeoutMilliseconds: UInt32)
    /// Reads a chunk of a member's snapshot, or of the newest snapshot if the name is `nil`. The response is
    /// `snapshot`.
    ///
    /// The node retains a snapshot for 30 seconds after the last read, even if a newer snapshot exists.
    case readSnapshot(ServerUID, SnapshotName?, SnapshotPosition)
    /// Reads committed entries of a member's Raft log, starting at an index. The node responds with `log` as soon as an
    /// entry is available, or without entries at the timeout.
    case readLog(ServerUID, from: LogIndex, timeoutMilliseconds: UInt32)
    /// Creates a staged member, which clients cannot see. The response is `done` once the member's creation is durable.
    case restoreServer(RestoreServer)
    /// Uploads a snapshot chunk to a member that `restoreServer` created. The response is `restored`, which gives the
    /// position of the next chunk.
    case restorePart(ServerUID, SnapshotName, SnapshotPosition, SnapshotPart.Content)
    /// Appends consecutive log entries that follow the restored snapshot. The response is `done` once the entries are
    /// applied.
    case restoreEntries(ServerUID, ByteBuffer, timeoutMilliseconds: UInt32)
    /// Makes the node carry out a decision. The response is `done` when it has been carried out, `noLeader` if the node
    /// has dropped it and nothing was deleted, and `timeout` while it is open. The request can be repeated.
    case decideRestore(ServerUID, RestoreDecision, timeoutMilliseconds: UInt32)
    /// Makes a frozen copy an ordinary cluster. The response is `done` once it has a leader.
    case unfreeze(ServerUID, timeoutMilliseconds: UInt32)

    /// A request to create the first member of a cluster that is restored from an archive.
    package struct RestoreServer: Equatable, Sendable {
        /// The ID of the new cluster.
        package var cluster: ClusterID
        /// The name of the new cluster.
        package var name: ClusterName
        /// The member's ID, which must not have been used before.
        package var uid: ServerUID
        /// The name under which the state machine is registered on the nodes.
        package var machine: String
        /// The encoded configuration of the state machine.
        package var machineConfiguration: ByteBuffer
        /// The time allowed for the member's creation to become durable.
        package var timeoutMilliseconds: UInt32
        /// Whether the member may use the node's reserve, as a repair does. Otherwise the node deletes the member as soon
        /// as it would keep other clusters from growing.
        package var mayUseReserve = false

        /// Creates a request to restore a cluster's first member.
        package init(
            cluster: ClusterID, name: ClusterName, uid: ServerUID, machine: String, machineConfiguration: ByteBuffer,
            timeoutMilliseconds: UInt32
        ) {
            self.cluster = cluster
            self.name = name
            self.uid = uid
            self.machine = machine
            self.machineConfiguration = machineConfiguration
            self.timeoutMilliseconds = timeoutMilliseconds
        }
    }

    package var frameType: FrameType {
        switch self {
        case .watch: .watchSnapshots
        case .readSnapshot: .readSnapshot
        case .readLog: .readLog
        case .restoreServer: .restoreServer
        case .restorePart: .restorePart
        case .restoreEntries: .restoreEntries
        case .decideRestore: .decideRestore
        case .unfreeze: .unfreeze
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .watch(let number, let timeout):
            buffer.writeLittle(number)
            buffer.writeLittle(timeout)
        case .readSnapshot(let server, let name, let position):
            buffer.writeIdentifier(server)
            (name ?? SnapshotName(index: .zero, term: .zero)).encode(into: &buffer)
            position.encode(into: &buffer)
        case .readLog(let server, let index, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeLittle(index.rawValue)
            buffer.writeLittle(timeout)
        case .restoreServer(let request): request.encode(into: &buffer)
        case .restorePart(let server, let name, let position, let content):
            buffer.writeIdentifier(server)
            name.encode(into: &buffer)
            position.encode(into: &buffer)
            content.encode(into: &buffer)
        case .restoreEntries(let server, let entries, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeBlock(entries)
            buffer.writeLittle(timeout)
        case .decideRestore(let server, let decision, let timeout):
            buffer.writeIdentifier(server)
            decision.encode(into: &buffer)
            buffer.writeLittle(timeout)
        case .unfreeze(let server, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeLittle(timeout)
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> ArchiveRequest? {
        var reader = WireReader(body)
        switch type {
        case .watchSnapshots:
            return .watch(after: try reader.integer(), timeoutMilliseconds: try reader.integer())
        case .readSnapshot:
            let server: ServerUID = try reader.identifier()
            let name = try SnapshotName(from: &reader)
            return .readSnapshot(server, name.index == .zero ? nil : name, try SnapshotPosition(from: &reader))
        case .readLog:
            return .readLog(
                try reader.identifier(), from: try reader.index(), timeoutMilliseconds: try reader.integer())
        case .restoreServer: return .restoreServer(try RestoreServer(from: &reader))
        case .restorePart:
            return .restorePart(
                try reader.identifier(), try SnapshotName(from: &reader), try SnapshotPosition(from: &reader),
                try SnapshotPart.Content(from: &reader))
        case .restoreEntries:
            return .restoreEntries(
                try reader.identifier(), try reader.block(limit: Limits.frameBytes),
                timeoutMilliseconds: try reader.integer())
        case .decideRestore:
            return .decideRestore(
                try reader.identifier(), try RestoreDecision(from: &reader), timeoutMilliseconds: try reader.integer())
        case .unfreeze: return .unfreeze(try reader.identifier(), timeoutMilliseconds: try reader.integer())
        default: return nil
        }
    }
}

extension ArchiveRequest.RestoreServer: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(name.description)
        buffer.writeIdentifier(uid)
        buffer.writeTruncatedText(machine)
        buffer.writeBlock(machineConfiguration)
        buffer.writeLittle(timeoutMilliseconds)
        buffer.writeBool(mayUseReserve)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            cluster: try reader.identifier(), name: try reader.clusterName(), uid: try reader.identifier(),
            machine: try reader.string(),
            machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes),
            timeoutMilliseconds: try reader.integer())
        mayUseReserve = try reader.bool()
    }
}
