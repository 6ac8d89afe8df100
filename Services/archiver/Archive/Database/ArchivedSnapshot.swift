import FlotillaCommandLine
import FlotillaStorage
import FlotillaWire
import Foundation
import GRDB
import NIOCore

/// A snapshot in the archive, without its contents.
package struct ArchivedSnapshot: Codable, Equatable, Sendable, FetchableRecord, PersistableRecord {
    /// The name of the SQLite table that stores these rows.
    package static let databaseTableName = "snapshot"

    /// A member of the cluster as of the snapshot.
    package struct Member: Codable, Equatable, Sendable {
        /// The member's name, in the form `cluster@node`.
        package var server: String
        /// The network address of the member's node.
        package var address: String
        /// The member's role: `voter`, `non-voter` or `promotable`.
        package var role: String
    }

    /// The snapshot's number (row ID) in the archive; `nil` until the snapshot is stored.
    package var id: Int64?
    /// The cluster's name.
    package var cluster: String
    /// The cluster ID, in hexadecimal.
    package var clusterID: String
    /// The name of the state machine.
    package var machine: String
    /// The state machine version that was in effect at `logIndex`.
    package var machineVersion: Int64
    /// The encoded settings with which the state machine was created.
    package var machineConfiguration: Data
    /// The index of the last log entry that the snapshot includes.
    package var logIndex: Int64
    /// The term of the entry at `logIndex`.
    package var term: Int64
    /// The leader's timestamp in the entry at `logIndex`, in nanoseconds since 1970.
    package var time: Int64
    /// The cluster's members as of `logIndex`, as a JSON array of `Member`.
    package var members: String
    /// The index of the configuration entry that established `members`.
    package var configurationIndex: Int64
    /// The name of the member from which the snapshot was read.
    package var source: String
    /// The length of the snapshot's file.
    package var fileBytes: Int64
    /// The size of the live entries: the log entries that the state still needs.
    package var entryBytes: Int64
    /// The number of live entries.
    package var entryCount: Int64
    /// The number of chunks in which the snapshot is stored.
    package var chunks: Int64
    /// The total size of the compressed chunks.
    package var storedBytes: Int64
    /// The CRC-32 of the uncompressed snapshot file followed by the live entries.
    package var checksum: Int64
    /// When the snapshot was archived, in milliseconds since 1970.
    package var archivedAt: Int64
    /// How many seconds it took to read the snapshot from the member.
    package var seconds: Double
    /// CRC-32 of all fields above except `id`.
    package var rowChecksum: Int64

    /// Creates a row from a snapshot's metadata. Sizes, checksums and archiving times start at zero.
    init(_ metadata: SnapshotMetadata, of cluster: String, configuration: Data, source: ServerID) throws {
        self.cluster = cluster
        clusterID = metadata.cluster.description
        machine = metadata.machine
        machineVersion = Int64(metadata.machineVersion.rawValue)
        machineConfiguration = configuration
        logIndex = Int64(metadata.index.rawValue)
        term = Int64(metadata.term.rawValue)
        time = Int64(clamping: metadata.time)
        let members = metadata.configuration.members.map { Member($0) }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        self.members = String(decoding: try encoder.encode(members), as: UTF8.self)
        configurationIndex = Int64(metadata.configurationIndex.rawValue)
        self.source = source.description
        (fileBytes, entryBytes, entryCount, chunks, storedBytes, checksum) = (0, 0, 0, 0, 0, 0)
        (archivedAt, seconds, rowChecksum) = (0, 0, 0)
    }

    /// Computes `rowChecksum` from the row as JSON with sorted keys, without `id` and with `rowChecksum` set to zero.
    func computedRowChecksum() throws -> Int64 {
        var plain = self
        (plain.id, plain.rowChecksum) = (nil, 0)
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return Int64(Zlib.checksum(ByteBuffer(bytes: try encoder.encode(plain))))
    }

    /// The snapshot's number in the archive; zero until the snapshot is stored.
    package var number: Int64 { id ?? 0 }
    /// The index and term that identify the snapshot within its cluster.
    var name: SnapshotName {
        SnapshotName(index: LogIndex(UInt64(clamping: logIndex)), term: Term(UInt64(clamping: term)))
    }
    /// The uncompressed size of the snapshot file and of the log entries that the state refers to.
    var bytes: Int64 { fileBytes &+ entryBytes }
    /// Returns whether this snapshot is newer than `other`, a snapshot of the same cluster. Terms are compared first,
    /// because a cluster that has lost entries can have a lower index in a later term.
    func isLater(than other: ArchivedSnapshot) -> Bool { (term, logIndex) > (other.term, other.logIndex) }
    /// A description that distinguishes this snapshot's cluster from other clusters with the same name. Use it only on
    /// the cluster's newest snapshot.
    var origin: String { "\(clusterID) (newest snapshot of \(TimestampFormat.text(time)), from \(source))" }
    /// A description of the snapshot for use in messages.
    var label: String { "snapshot \(number) of \(cluster) through entry \(logIndex)" }
}

extension ArchivedSnapshot.Member {
    init(_ member: FlotillaWire.Member) {
        server = member.id.description
        address = member.address.description
        switch member.role {
        case .voter: role = "voter"
        case .nonVoter: role = "non-voter"
        case .promotable: role = "promotable"
        }
    }
}
