import FlotillaWire
import NIOCore

/// The contents of an identity file, which records the node that owns a directory. The file is named `node` in the data
/// directory, and `owner` in the write-ahead log's directory.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 8 | `FLOTNODE` in the data directory, `FLOTWNOD` in the directory of the write-ahead log |
/// | 8 | 2 | major version: 1 + the node's format level |
/// | 10 | 2 | minor version |
/// | 12 | 4 | length of what follows, without the checksum |
/// | 16 | 16 | NodeID |
/// | 32 | 8 | incarnation |
/// | 40 | 2 + n | node name: its length and its UTF-8 |
/// | … | 8 | random number of the last start |
/// | … | 16 | `LogPairing` |
/// | … | 4 | CRC32C of everything before |
struct NodeIdentity: Equatable {
    enum Place: UInt64 {
        case data = 0x4544_4f4e_544f_4c46
        case writeAheadLog = 0x444f_4e57_544f_4c46

        /// The file's name.
        var fileName: String { self == .data ? "node" : "owner" }
    }

    static let major: UInt16 = 1
    static let minor: UInt16 = 1
    static let byteCountMax = 4_096

    var nodeID: NodeID
    var incarnation: Incarnation
    var name: NodeName
    /// A random number that identifies the node's most recent startup. Two startups from copies of the same files have
    /// different numbers.
    var start: UInt64 = 0
    /// The format level of the data that the node may have stored. The level is encoded in the file's major version, so
    /// that releases that don't support the level refuse to start on the directory.
    var level = FormatLevel.original
    var pairing = LogPairing()

    /// Returns the encoded contents of the identity file for the given directory.
    func encoded(for place: Place) -> ByteBuffer {
        var body = ByteBuffer()
        body.writeIdentifier(nodeID)
        body.writeLittle(incarnation.rawValue)
        body.writeText(name.description)
        body.writeLittle(start)
        pairing.encode(into: &body)
        var buffer = ByteBuffer()
        buffer.writeLittle(place.rawValue)
        buffer.writeLittle(Self.major + UInt16(level.rawValue))
        buffer.writeLittle(Self.minor)
        buffer.writeBlock(body)
        buffer.writeLittle(buffer.withUnsafeReadableBytes { Checksum.crc32c($0) })
        return buffer
    }

    /// Decodes the contents of the file at `path`.
    init(_ bytes: UnsafeRawBufferPointer, place: Place, path: String) throws(StorageError) {
        func corrupted(_ reason: String, at offset: Int) -> StorageError {
            StorageError(
                .corrupt,
                """
                \(path) is corrupted at offset \(offset): \(reason). It records which node the directory belongs to; \
                restore a copy that was made after the node last stopped, or start the node with an empty data directory
                """,
                corruptions: [Corruption(file: path, offset: UInt64(offset), kind: .fileHeader)])
        }
        guard bytes.count >= 20 else { throw corrupted("it has only \(bytes.count) bytes", at: bytes.count) }
        guard bytes.little(UInt64.self, at: 0) == place.rawValue else { throw corrupted("wrong magic", at: 0) }
        let length = Int(bytes.little(UInt32.self, at: 12))
        guard bytes.count == 16 + length + 4 else { throw corrupted("its length does not fit", at: 12) }
        guard
            Checksum.crc32c(UnsafeRawBufferPointer(rebasing: bytes[..<(16 + length)]))
                == bytes.little(UInt32.self, at: 16 + length)
        else { throw corrupted("its checksum does not match", at: 16 + length) }
        let major = bytes.little(UInt16.self, at: 8)
        let highest = Self.major + UInt16(FormatLevel.highest.rawValue)
        guard (Self.major...highest).contains(major) else {
            throw StorageError(
                .version, "\(path) has format \(major), this program reads \(Self.major) to \(highest) only")
        }
        level = FormatLevel(UInt8(major - Self.major))
        var reader = WireReader(ByteBuffer(bytes: bytes[16..<16 + length]))
        do throws(WireError) {
            nodeID = try reader.identifier()
            incarnation = Incarnation(try reader.integer())
            name = try reader.nodeName()
            // Files written by earlier releases lack these fields.
            if reader.remaining > 0 { start = try reader.integer() }
            if reader.remaining > 0 { pairing = try LogPairing(from: &reader) }
        } catch {
            throw corrupted(error.message, at: 16)
        }
    }

    init(nodeID: NodeID, incarnation: Incarnation, name: NodeName) {
        self.nodeID = nodeID
        self.incarnation = incarnation
        self.name = name
    }
}

extension NodeIdentity {
    /// Reads the identity file of a directory. Returns `nil` if the file does not exist.
    ///
    /// - Throws: `corrupt` or `version` for a file that can't be decoded, and errors of the file system.
    static func read(
        _ place: Place, in directory: String, files: AsyncFiles
    ) async throws(StorageError) -> NodeIdentity? {
        let path = "\(directory)/\(place.fileName)"
        let memory = AlignedMemory(capacity: byteCountMax)
        let count = try await asStorageError { () async throws(FileSystemError) -> Int? in
            guard try await files.size(path) != nil else { return nil }
            return try await files.with(path) { (file) async throws(FileSystemError) in
                try await files.read(file, at: 0, count: byteCountMax, into: memory)
            }
        }
        guard let count else { return nil }
        return try NodeIdentity(UnsafeRawBufferPointer(rebasing: memory.bytes[..<count]), place: place, path: path)
    }

    /// Replaces the identity file of a directory durably.
    func write(_ place: Place, in directory: String, files: AsyncFiles) async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in
            try await files.durablyReplace(place.fileName, in: directory, with: encoded(for: place))
        }
    }

    /// Returns why a data directory with this identity must not use the write-ahead log with the identity `owner`, or
    /// `nil` if the two were last used together.
    func mismatch(with owner: NodeIdentity) -> String? {
        guard !pairing.accepts(log: owner.pairing) else { return nil }
        return owner.incarnation > incarnation
            ? "the data directory is older than the write-ahead log"
            : "the write-ahead log is not the copy that the node used last"
    }

    /// Saves the identity in both directories, with a new pairing that invalidates all existing copies of either.
    mutating func pair(
        _ directory: String, withLog log: String, random: UInt64, files: AsyncFiles
    ) async throws(StorageError) {
        // The process that wrote the current pairing may have been killed before the file's name was durable.
        try await asStorageError { () async throws(FileSystemError) in
            try await files.perform(.syncDirectory(path: directory))
        }
        var next = self
        next.pairing = pairing.next(random: random)
        // Keep the current pairing if the log's disk is full, because only a running node frees space there.
        guard try await next.writeIfSpaceIsLeft(toLog: log, files) else {
            return try await write(.data, in: directory, files: files)
        }
        self = next
        try await write(.data, in: directory, files: files)
        pairing.confirm()
        _ = try await writeIfSpaceIsLeft(toLog: log, files)
    }

    private func writeIfSpaceIsLeft(toLog log: String, _ files: AsyncFiles) async throws(StorageError) -> Bool {
        do { try await write(.writeAheadLog, in: log, files: files) } catch {
            guard error.cause?.isOutOfSpace == true else { throw error }
            return false
        }
        return true
    }

    /// Records a format level in the data directory's identity file. Never lowers the recorded level.
    static func raise(to level: FormatLevel, in directory: String, files: AsyncFiles) async throws(StorageError) {
        guard var identity = try await read(.data, in: directory, files: files) else {
            throw StorageError(.wrongNode, "the data directory \(directory) has lost its file '\(Place.data.fileName)'")
        }
        identity.level = max(identity.level, level)
        try await identity.write(.data, in: directory, files: files)
    }
}
