import FlotillaCommandLine
import FlotillaStorage
import FlotillaWire
import Foundation
import GRDB
import NIOCore

/// A snapshot in the archive, without its contents.
package struct ArchivedSnapshot: Codable, Equatable, Sendable, FetchableRecord, PersistableRecord {
    /// The table.
    package static let databaseTableName = "snapshot"

    /// A member of the cluster as of the snapshot.
    package struct Member: Codable, Equatable, Sendable {
        /// Its name, `server@node`.
        package var server: String
        /// Where its node was reached.
        package var address: String
        /// `voter`, `non-voter` or `promotable`.
        package var role: String
    }

    /// Its number in the archive; `nil` before it is there.
    package var id: Int64?
    /// The cluster's name.
    package var cluster: String
    /// The cluster's identity, in hexadecimal digits.
    package var clusterID: String
    /// The name of the state machine.
    package var machine: String
    /// The machine version that was in effect.
    package var machineVersion: Int64
    /// The machine's own configuration.
    package var machineConfiguration: Data
    /// The last entry that the state includes.
    package var logIndex: Int64
    /// The term of that entry.
    package var term: Int64
    /// The leader's clock in that entry, in nanoseconds since 1970.
    package var time: Int64
    /// The members as of that entry, as JSON.
    package var members: String
    /// The index of the log entry that set these members.
    package var configurationIndex: Int64
    /// The server that it was read from.
    package var source: String
    /// The length of the snapshot's file.
    package var fileBytes: Int64
    /// The size of the live entries: the log entries that the state still needs.
    package var entryBytes: Int64
    /// The number of live entries.
    package var entryCount: Int64
    /// How many pieces it was cut into.
    package var chunks: Int64
    /// The total size of the pieces, compressed.
    package var storedBytes: Int64
    /// CRC-32 of the file and the entries, uncompressed, one after the other.
    package var checksum: Int64
    /// When it was archived, in milliseconds since 1970.
    package var archivedAt: Int64
    /// How long it took to read the snapshot from its server.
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

    /// Its number in the archive; zero before it is stored.
    package var number: Int64 { id ?? 0 }
    /// Its name within its cluster.
    var name: SnapshotName {
        SnapshotName(index: LogIndex(UInt64(clamping: logIndex)), term: Term(UInt64(clamping: term)))
    }
    /// The size of its file and its live entries, uncompressed.
    var bytes: Int64 { fileBytes &+ entryBytes }
    /// Whether it is later than another snapshot of its cluster. The term matters if the cluster has lost entries.
    func isLater(than other: ArchivedSnapshot) -> Bool { (term, logIndex) > (other.term, other.logIndex) }
    /// Tells its cluster from namesakes, if it is that cluster's newest snapshot.
    var origin: String { "\(clusterID) (newest snapshot of \(TimestampFormat.text(time)), from \(source))" }
    /// For messages.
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
