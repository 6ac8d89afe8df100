import NIOCore

/// A request of an archiver, which backs clusters up and restores them.
///
/// A backup uses `watch`, `readSnapshot` and `readLog`. A restore makes the first server of a new cluster with
/// `restoreServer`, and fills it with `restorePart` and `restoreEntries`.
@_documentation(visibility: internal)
public enum ArchiveRequest: Equatable, Sendable {
    /// Which snapshots have the servers of this node taken since the announcement with a number? Answered by
    /// `announced` as soon as there is one, or without any when `timeoutMilliseconds` have passed.
    case watch(after: UInt64, timeoutMilliseconds: UInt32)
    /// Reads a chunk of a server's snapshot; without a name, of its newest. Answered by `snapshot`.
    ///
    /// The node keeps a snapshot for 30 seconds after it was last read, even if a newer one replaces it.
    case readSnapshot(ServerUID, SnapshotName?, SnapshotPosition)
    /// Reads committed entries of a server's log, from an index on. Answered by `log` as soon as there is one, or
    /// without any when `timeoutMilliseconds` have passed.
    case readLog(ServerUID, from: LogIndex, timeoutMilliseconds: UInt32)
    /// Makes a server that waits for a snapshot. Answered by `done` once its record is durable.
    case restoreServer(RestoreServer)
    /// Writes a chunk of the snapshot to such a server. Answered by `restored`, which says where the next chunk must
    /// begin.
    case restorePart(ServerUID, SnapshotName, SnapshotPosition, SnapshotPart.Content)
    /// Appends consecutive entries that follow the snapshot. Answered by `done` once they are applied.
    ///
    /// The last entry of a restore must be a configuration in which the server votes. It can lead from then on, like
    /// any other.
    case restoreEntries(ServerUID, ByteBuffer, timeoutMilliseconds: UInt32)

    /// The first server of a cluster that is restored from an archive.
    public struct RestoreServer: Equatable, Sendable {
        /// The identity of the new cluster.
        public var cluster: ClusterID
        public var name: ClusterName
        /// The identity of the server's storage, which must be new.
        public var uid: ServerUID
        /// The name of the state machine, as registered at the nodes.
        public var machine: String
        /// The encoded configuration of the state machine.
        public var machineConfiguration: ByteBuffer
        /// How long the server's record may take to become durable.
        public var timeoutMilliseconds: UInt32

        public init(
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

    public var frameType: FrameType {
        switch self {
        case .watch: .watchSnapshots
        case .readSnapshot: .readSnapshot
        case .readLog: .readLog
        case .restoreServer: .restoreServer
        case .restorePart: .restorePart
        case .restoreEntries: .restoreEntries
        }
    }

    public func encodeBody(into buffer: inout ByteBuffer) {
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
        }
    }

    /// Reads the body of a frame; `nil` if its type is not one of these.
    public static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> ArchiveRequest? {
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
        default: return nil
        }
    }
}

extension ArchiveRequest.RestoreServer: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(name.description)
        buffer.writeIdentifier(uid)
        buffer.writeText(machine)
        buffer.writeBlock(machineConfiguration)
        buffer.writeLittle(timeoutMilliseconds)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            cluster: try reader.identifier(), name: try reader.clusterName(), uid: try reader.identifier(),
            machine: try reader.string(),
            machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes),
            timeoutMilliseconds: try reader.integer())
    }
}
