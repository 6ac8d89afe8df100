import NIOCore

/// A node's response to an `ArchiveRequest`.
package enum ArchiveResponse: Equatable, Sendable {
    case announced(SnapshotAnnouncements)
    case snapshot(SnapshotRead)
    case log(LogRead)
    /// Where the next chunk of the snapshot must begin; `nil` once the member has the whole snapshot and has restored
    /// its state machine from it.
    case restored(next: SnapshotPosition?)

    package var frameType: FrameType {
        switch self {
        case .announced: .snapshotsAnnounced
        case .snapshot: .snapshotRead
        case .log: .logRead
        case .restored: .restored
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .announced(let value): value.encode(into: &buffer)
        case .snapshot(let value): value.encode(into: &buffer)
        case .log(let value): value.encode(into: &buffer)
        case .restored(let next):
            buffer.writeBool(next != nil)
            next?.encode(into: &buffer)
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> ArchiveResponse? {
        var reader = WireReader(body)
        switch type {
        case .snapshotsAnnounced: return .announced(try SnapshotAnnouncements(from: &reader))
        case .snapshotRead: return .snapshot(try SnapshotRead(from: &reader))
        case .logRead: return .log(try LogRead(from: &reader))
        case .restored: return .restored(next: try reader.bool() ? try SnapshotPosition(from: &reader) : nil)
        default: return nil
        }
    }
}

/// The snapshots that the members on a node have taken.
package struct SnapshotAnnouncements: Equatable, Sendable, WireCodable {
    /// The announcement of one snapshot.
    package struct Snapshot: Equatable, Sendable {
        /// The name of the member's cluster.
        package var cluster: ClusterName
        /// The member that took the snapshot.
        package var server: ServerUID
        /// The index and term of the last entry that the snapshot covers.
        package var name: SnapshotName

        /// Creates the announcement of a snapshot.
        package init(cluster: ClusterName, server: ServerUID, name: SnapshotName) {
            self.cluster = cluster
            self.server = server
            self.name = name
        }
    }

    /// The announcement number to pass to the next `watch` request.
    package var number: UInt64
    /// Whether the list may omit snapshots that were taken since the archiver's previous `watch` request, because the
    /// node remembers only recent snapshots. The archiver must then check every cluster for a new snapshot.
    package var isIncomplete: Bool
    /// The snapshots, oldest first.
    package var snapshots: [Snapshot]

    /// Creates a list of announcements.
    package init(number: UInt64, isIncomplete: Bool, snapshots: [Snapshot]) {
        self.number = number
        self.isIncomplete = isIncomplete
        self.snapshots = snapshots
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(number)
        buffer.writeBool(isIncomplete)
        buffer.writeList(snapshots) { buffer, snapshot in
            buffer.writeText(snapshot.cluster.description)
            buffer.writeIdentifier(snapshot.server)
            snapshot.name.encode(into: &buffer)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            number: try reader.integer(), isIncomplete: try reader.bool(),
            snapshots: try reader.list(limit: Limits.announcedSnapshots) { (reader) throws(WireError) -> Snapshot in
                Snapshot(
                    cluster: try reader.clusterName(), server: try reader.identifier(),
                    name: try SnapshotName(from: &reader))
            })
    }
}

/// A chunk of a snapshot.
package struct SnapshotRead: Equatable, Sendable, WireCodable {
    /// The snapshot that was read. The index and term are 0 if the member has no snapshot.
    package var name: SnapshotName
    /// Where the chunk begins, as in the request.
    package var position: SnapshotPosition
    /// The chunk's data, or `gone` if the member does not have the snapshot.
    package var content: SnapshotPart.Content
    /// The state machine's encoded configuration, which is not part of a snapshot. The buffer is empty except in the
    /// first chunk of the file.
    package var machineConfiguration: ByteBuffer

    /// Creates the result of reading a snapshot chunk.
    package init(
        name: SnapshotName, position: SnapshotPosition, content: SnapshotPart.Content, machineConfiguration: ByteBuffer
    ) {
        self.name = name
        self.position = position
        self.content = content
        self.machineConfiguration = machineConfiguration
    }

    package func encode(into buffer: inout ByteBuffer) {
        name.encode(into: &buffer)
        position.encode(into: &buffer)
        content.encode(into: &buffer)
        buffer.writeBlock(machineConfiguration)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            name: try SnapshotName(from: &reader), position: try SnapshotPosition(from: &reader),
            content: try SnapshotPart.Content(from: &reader),
            machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes))
    }
}

/// Committed entries of a member's log.
package struct LogRead: Equatable, Sendable, WireCodable {
    /// The index of the member's first entry. If this index is above the requested index, the requested entry has been
    /// compacted.
    package var first: LogIndex
    /// The last entry that the member knows to be committed.
    package var committed: LogIndex
    /// The concatenated encoded entries, starting at the requested index.
    package var entries: ByteBuffer

    /// Creates the result of reading the log.
    package init(first: LogIndex, committed: LogIndex, entries: ByteBuffer) {
        self.first = first
        self.committed = committed
        self.entries = entries
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(first.rawValue)
        buffer.writeLittle(committed.rawValue)
        buffer.writeBlock(entries)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            first: try reader.index(), committed: try reader.index(),
            entries: try reader.block(limit: Limits.frameBytes))
    }
}
