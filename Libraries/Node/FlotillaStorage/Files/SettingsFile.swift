import FlotillaWire
import NIOCore

/// A small file in a data directory that is always replaced as a whole. Other nodes store the same information, so the
/// node starts even if the file is corrupted.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 8 | magic |
/// | 8 | 2 | major version |
/// | 10 | 2 | minor version |
/// | 12 | … | contents |
/// | … | 4 | CRC32C of everything before |
struct SettingsFile<Contents: Sendable>: Sendable {
    /// The name, magic number and encoding of one kind of settings file.
    struct Format: Sendable {
        let name: String
        let magic: UInt64
        /// The maximum size of the contents.
        let contentBytesMax: Int
        let encode: @Sendable (Contents, inout ByteBuffer) -> Void
        let decode: @Sendable (inout WireReader) throws -> Contents

        /// The temporary name of the file.
        var unfinishedName: String { "\(name).tmp" }
    }

    private static var major: UInt16 { 1 }
    private static var minor: UInt16 { 0 }
    private static var headBytes: Int { 12 }
    private static var checksumBytes: Int { 4 }

    let format: Format
    private let directory: String
    private let files: AsyncFiles

    /// Creates an accessor for the file with this format in a data directory.
    init(_ format: Format, in directory: String, files: AsyncFiles) {
        self.format = format
        self.directory = directory
        self.files = files
    }

    /// The file's path.
    var path: String { "\(directory)/\(format.name)" }

    /// Reads the file's contents.
    ///
    /// - Returns: the contents, or `nil` if the file does not exist or is corrupted. For a corrupted file, `corruption`
    ///   describes the corruption, and the node later rewrites the file.
    /// - Throws: `version` for an unsupported format version, and file system errors that don't indicate corruption.
    func read() async throws(StorageError) -> (contents: Contents?, corruption: Corruption?) {
        let corruption = Corruption(file: path, offset: 0, kind: .fileHeader)
        let byteCountMax = Self.headBytes + format.contentBytesMax + Self.checksumBytes
        let bytes: ByteBuffer
        do throws(FileSystemError) {
            guard let size = try await files.size(path) else { return (nil, nil) }
            guard size <= UInt64(byteCountMax) else { return (nil, corruption) }
            bytes = try await files.contents(of: path, atMost: byteCountMax)
        } catch {
            guard error.isOfCorruption else { throw StorageError(error) }
            return (nil, corruption)
        }
        guard let contents = try decode(bytes) else { return (nil, corruption) }
        return (contents, nil)
    }

    private func decode(_ bytes: ByteBuffer) throws(StorageError) -> Contents? {
        var rest = bytes
        guard var covered = rest.readSlice(length: max(0, bytes.readableBytes - Self.checksumBytes)),
            covered.readableBytes >= Self.headBytes,
            rest.readInteger(endianness: .little) == covered.withUnsafeReadableBytes({ Checksum.crc32c($0) })
        else { return nil }
        let (magic, major) = covered.withUnsafeReadableBytes { bytes in
            (bytes.little(UInt64.self, at: 0), bytes.little(UInt16.self, at: 8))
        }
        guard magic == format.magic else { return nil }
        guard major == Self.major else {
            throw StorageError(.version, "\(path) has format \(major), this program reads \(Self.major) only")
        }
        covered.moveReaderIndex(forwardBy: Self.headBytes)
        var reader = WireReader(covered)
        // Treat any decoding error as corruption of the file.
        return try? format.decode(&reader)
    }

    /// Saves the contents durably.
    func write(_ contents: Contents) async throws(FileSystemError) {
        var buffer = ByteBuffer()
        buffer.writeLittle(format.magic)
        buffer.writeLittle(Self.major)
        buffer.writeLittle(Self.minor)
        format.encode(contents, &buffer)
        buffer.writeLittle(buffer.withUnsafeReadableBytes { Checksum.crc32c($0) })
        try await files.durablyReplace(format.name, in: directory, with: buffer)
    }

    /// Deletes the temporary file that an interrupted write has left.
    func removeUnfinished() async {
        // Ignore errors, because the temporary file is harmless and the next write deletes it too.
        _ = try? await files.removeIfThere("\(directory)/\(format.unfinishedName)")
    }
}

extension SettingsFile.Format where Contents == [Approval] {
    /// The format of the file `approved` (magic `FLOTVERS`), which lists the approved state machine versions. The
    /// contents are the number of state machines (4 bytes), and for each state machine its name (text), its version (4
    /// bytes), and a flag (1 byte) that is 1 if the node only assumes the approval.
    static var approvals: Self {
        Self(
            name: "approved", magic: 0x5352_4556_544f_4c46,
            contentBytesMax: 4 + Limits.machinesPerNode * (Limits.nameBytes + 7),
            encode: { approvals, buffer in buffer.writeList(approvals) { $1.encode(into: &$0) } },
            decode: { reader in
                try reader.list(limit: Limits.machinesPerNode) { (reader) throws(WireError) in
                    try Approval(from: &reader)
                }
            })
    }
}

extension SettingsFile.Format where Contents == Roster {
    /// The format of the file `fleet` (magic `FLOTROST`), which holds the roster, the table of the fleet's nodes, in
    /// its wire encoding.
    static var roster: Self {
        Self(
            name: "fleet", magic: 0x5453_4f52_544f_4c46,
            contentBytesMax: 5 + Limits.rosterNodes * (4 + Roster.Node.byteCountMax),
            encode: { $0.encode(into: &$1) }, decode: { try Roster(from: &$0) })
    }
}

extension SettingsFile.Format where Contents == UsedTreeNames {
    /// The format of the file `trees` (magic `FLOTTREE`), which holds the names that the fleet's trees have used.
    static var treeNames: Self {
        Self(
            name: "trees", magic: 0x4545_5254_544f_4c46, contentBytesMax: UsedTreeNames.byteCountMax,
            encode: { $0.encode(into: &$1) }, decode: { try UsedTreeNames(from: &$0) })
    }
}

extension AsyncFiles {
    /// Replaces a small file durably.
    func durablyReplace(_ name: String, in directory: String, with bytes: ByteBuffer) async throws(FileSystemError) {
        let memory = AlignedMemory(capacity: bytes.readableBytes)
        bytes.withUnsafeReadableBytes { bytes in
            guard let base = bytes.baseAddress else { return }
            memory.base.copyMemory(from: base, byteCount: bytes.count)
        }
        try await durablyReplace(name, in: directory, count: bytes.readableBytes, from: memory)
    }
}
