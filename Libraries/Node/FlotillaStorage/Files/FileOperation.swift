/// Options for opening a file.
package struct OpenOptions: OptionSet, Hashable, Sendable {
    /// The options as a bit mask.
    package let rawValue: UInt8
    /// Creates the options from a bit mask.
    package init(rawValue: UInt8) { self.rawValue = rawValue }
    /// Opens the file for writing as well as reading.
    package static let write = OpenOptions(rawValue: 1)
    /// Creates the file if it does not exist.
    package static let create = OpenOptions(rawValue: 2)
    /// Creates the file. Fails with `EEXIST` if it exists.
    package static let createNew = OpenOptions(rawValue: 4)
    /// Direct I/O, which bypasses the page cache. Memory, offsets and lengths must be multiples of
    /// `AlignedMemory.alignment`.
    package static let direct = OpenOptions(rawValue: 8)
    /// Each write returns only when its data is durable.
    package static let dataSync = OpenOptions(rawValue: 16)
    /// Truncates the file to its first `AlignedMemory.alignment` bytes, which frees the rest of its disk space. The
    /// file must be at least that long. Requires `write`.
    package static let headOnly = OpenOptions(rawValue: 32)
    /// A hint that the written data will seldom be read, so long writes may bypass the page cache. Unlike `direct`,
    /// this option does not require aligned offsets and lengths.
    package static let uncached = OpenOptions(rawValue: 64)
}

/// An operation of a `FileSystem`.
package enum FileOperation: Sendable {
    /// Opens a file. Returns `.file`.
    case open(path: String, OpenOptions)
    /// Closes a file. Returns `.done`.
    case close(OpenFile)
    /// Reads up to `count` bytes into the start of the memory. Returns `.count`.
    case read(OpenFile, at: UInt64, count: Int, into: AlignedMemory)
    /// Writes the first `count` bytes of the buffer. Returns `.done`, or fails if not all bytes could be written.
    case write(OpenFile, at: UInt64, count: Int, from: AlignedMemory)
    /// Writes `count` zero bytes at the start of the file. Returns `.done`. The zeros are not durable until the file is
    /// synced.
    case zeroFill(OpenFile, count: UInt64)
    /// Writes a range from the page cache to the disk and waits for the write. Returns `.done`.
    ///
    /// The operation makes nothing durable, but it shortens a later sync, which would otherwise delay the write-ahead
    /// log on the same disk. A failure may be the only report of lost data, so the file can't be trusted afterwards.
    case writeOut(OpenFile, at: UInt64, count: Int)
    /// Makes the written data durable, with only the metadata that is needed to read it (`fdatasync`). Returns `.done`.
    case syncData(OpenFile)
    /// Makes the written data and all metadata of the file durable (`fsync`). Returns `.done`.
    case syncAll(OpenFile)
    /// Makes the names in a directory durable. Returns `.done`.
    case syncDirectory(path: String)
    /// Renames a file, replacing any existing file with the new name. Returns `.done`.
    case rename(from: String, to: String)
    /// Deletes a file. Returns `.done`.
    case remove(path: String)
    /// Lists the names in a directory. Returns `.names`.
    case list(path: String)
    /// Creates a directory. Returns `.done`, or fails with `EEXIST`.
    case makeDirectory(path: String)
    /// Deletes an empty directory. Returns `.done`.
    case removeDirectory(path: String)
    /// Looks up the length of a file. Returns `.size`, or fails with `ENOENT`.
    case size(path: String)
    /// Looks up the free and total space of the disk that holds a directory. Returns `.room`.
    case room(path: String)
    /// Locks a file exclusively until it is closed. Returns `.done`, or fails with `EWOULDBLOCK`.
    case lock(OpenFile)

    /// The name of the operation, for use in error messages.
    package var name: String {
        switch self {
        case .open: "open"
        case .close: "close"
        case .read: "read"
        case .write: "write"
        case .zeroFill: "zero-fill"
        case .writeOut: "write out"
        case .syncData: "sync data of"
        case .syncAll: "sync"
        case .syncDirectory: "sync directory"
        case .rename: "rename"
        case .remove: "remove"
        case .list: "list"
        case .makeDirectory: "make directory"
        case .removeDirectory: "remove directory"
        case .size: "look up"
        case .room: "look at the room of"
        case .lock: "lock"
        }
    }
}
