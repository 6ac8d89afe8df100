import FlotillaWire
import NIOCore

/// The metadata of a snapshot: its cluster, its last entry, and the other information that a member needs to start from
/// the snapshot, apart from the state machine's state.
///
/// A decoder ignores all bytes after the fields that it knows, so that a newer minor version can add fields. Inside
/// another message, the metadata must therefore be a separate length-prefixed block (`ByteBuffer.writeBlock`,
/// `WireReader.block`).
///
/// | bytes | field |
/// | --- | --- |
/// | 16 | ClusterID |
/// | 8 | index of the last entry that the state includes |
/// | 8 | its term |
/// | 8 | its leader's time, nanoseconds since 1970 |
/// | 4 | version of the state machine that is in effect at that entry |
/// | 2 + n | name of the state machine: its length and its UTF-8 |
/// | 8 | index of the configuration, 0 for the initial one |
/// | n | the configuration |
/// | 4 + n | digest of the state: its length, 64 at most, and its bytes; reserved, length 0 |
/// | 0 or 34 | format level and move of the configuration, from level 1 on |
/// | 0 or n | the tag 0x1a and the declared fields |
package struct SnapshotMetadata: Sendable, Equatable {
    /// The ID of the cluster that the snapshot belongs to.
    package var cluster: ClusterID
    /// The last entry that the state includes; never 0.
    package var index: LogIndex
    /// The term of the entry at `index`.
    package var term: Term
    /// The leader's timestamp in the entry at `index`, in nanoseconds since 1970.
    package var time: UInt64
    /// The state machine version that is in effect after the entry at `index`.
    package var machineVersion: MachineVersion
    /// The name of the state machine.
    package var machine: String
    /// The cluster's membership as of the entry at `index`.
    package var configuration: ClusterConfiguration
    /// The log index of `configuration`, which is at most `index`; 0 for the initial configuration.
    package var configurationIndex: LogIndex
    /// A digest of the state, 1 to 64 bytes long. The field is reserved, and no release writes a digest yet.
    package var stateDigest: ByteBuffer?
    /// The fields that an application's code declared, or `nil` if they are not known.
    package var declaredFields: DeclaredFields?

    private static let digestBytesMax = 64

    package init(
        cluster: ClusterID, index: LogIndex, term: Term, time: UInt64, machineVersion: MachineVersion, machine: String,
        configuration: ClusterConfiguration, configurationIndex: LogIndex, stateDigest: ByteBuffer? = nil
    ) {
        self.cluster = cluster
        self.index = index
        self.term = term
        self.time = time
        self.machineVersion = machineVersion
        self.machine = machine
        self.configuration = configuration
        self.configurationIndex = configurationIndex
        self.stateDigest = stateDigest
    }
}

extension SnapshotMetadata: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeLittle(index.rawValue)
        buffer.writeLittle(term.rawValue)
        buffer.writeLittle(time)
        buffer.writeLittle(machineVersion.rawValue)
        buffer.writeTruncatedText(machine)
        buffer.writeLittle(configurationIndex.rawValue)
        configuration.encode(into: &buffer)
        buffer.writeBlock(stateDigest ?? ByteBuffer())
        configuration.encodeAdditions(into: &buffer)
        declaredFields?.encodeTagged(into: &buffer)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        cluster = try reader.identifier()
        index = try reader.index()
        term = try reader.term()
        time = try reader.integer()
        machineVersion = MachineVersion(try reader.integer())
        machine = try reader.string()
        configurationIndex = try reader.index()
        configuration = try ClusterConfiguration(from: &reader)
        let digest = try reader.block(limit: Self.digestBytesMax)
        stateDigest = digest.readableBytes > 0 ? digest : nil
        try configuration.readAdditions(from: &reader)
        declaredFields = try DeclaredFields(taggedIn: &reader)
        guard index > .zero, configurationIndex <= index else {
            throw WireError(.malformed, "a snapshot at \(index) with the configuration of \(configurationIndex)")
        }
    }
}
