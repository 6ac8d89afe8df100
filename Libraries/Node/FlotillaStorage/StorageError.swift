/// Why a storage operation failed.
public struct StorageError: Error, Equatable, CustomStringConvertible {
    /// The category of a storage error.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        private enum Value: String {
            case fileSystem = "file system"
            case locked
            case wrongNode = "wrong node"
            case version
            case corrupt
            case setting
            case tooLarge = "too large"
            case machine
            case gone
            case hung
        }
        private let value: Value
        private init(_ value: Value) { self.value = value }
        /// A system call failed. Data that was not already reported as durable may not be durable.
        public static let fileSystem = Code(.fileSystem)
        /// Another process uses the directory.
        public static let locked = Code(.locked)
        /// The directory or file belongs to another node.
        public static let wrongNode = Code(.wrongNode)
        /// The file has a major format version that this release does not support.
        public static let version = Code(.version)
        /// A file is corrupted.
        public static let corrupt = Code(.corrupt)
        /// A setting is invalid.
        public static let setting = Code(.setting)
        /// Data is larger than its limit.
        public static let tooLarge = Code(.tooLarge)
        /// A state machine could not encode its state, or rejected a snapshot.
        public static let machine = Code(.machine)
        /// The data no longer exists.
        public static let gone = Code(.gone)
        /// The disk does not respond. A thread may be blocked in a system call indefinitely.
        public static let hung = Code(.hung)
        /// The code's name.
        public var description: String { value.rawValue }
    }

    /// The category of the error.
    public let code: Code
    /// A human-readable message that says what failed, where, and what to do about it.
    public let message: String
    /// The locations of the corruption, if the code is `corrupt`.
    package let corruptions: [Corruption]
    /// The system call that failed, if the code is `fileSystem`.
    package let cause: FileSystemError?

    package init(_ code: Code, _ message: String, corruptions: [Corruption] = [], cause: FileSystemError? = nil) {
        self.code = code
        self.message = message
        self.corruptions = corruptions
        self.cause = cause
    }

    /// An error for a failed system call.
    package init(_ cause: FileSystemError) { self.init(.fileSystem, cause.description, cause: cause) }

    public var description: String { "\(code): \(message)" }
}

extension StorageError {
    /// Whether the disk could not return stored data.
    var isOfCorruption: Bool { cause?.isOfCorruption ?? false }

    /// Runs `read`, with up to three attempts if the disk can't return the data. The cause may be temporary, and a
    /// failed read can make a member unusable.
    static func retryingReads<Value>(
        _ read: () async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        for _ in 0..<2 {
            do throws(StorageError) { return try await read() } catch {
                guard error.isOfCorruption else { throw error }
            }
        }
        return try await read()
    }
}

/// Runs file operations and converts their errors to `StorageError`.
@discardableResult
func asStorageError<Value>(
    _ body: () async throws(FileSystemError) -> Value
) async throws(StorageError) -> Value {
    do { return try await body() } catch { throw StorageError(error) }
}
