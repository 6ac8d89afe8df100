import FlotillaWire
import Foundation

/// Who holds a lock.
public struct LockHolder: Equatable, Sendable {
    /// The token of the grant.
    public let token: LogIndex
    /// How many other processes wait for the lock.
    public let waiting: Int
    /// What the holder calls itself; `nil` if its client, or the cluster, is from before release 0.3.
    public let name: String?

    /// The host and the number of this process. `ProcessInfo.hostName` could wait for a name server.
    static let thisProcess: String = {
        var bytes = [UInt8](repeating: 0, count: 256)
        _ = bytes.withUnsafeMutableBytes {
            $0.baseAddress.map { gethostname($0.assumingMemoryBound(to: CChar.self), 255) }
        }
        return "\(String(decoding: bytes.prefix(100).prefix { $0 != 0 }, as: UTF8.self)):\(getpid())"
    }()
}

/// A lock was lost before the work under it had ended: the process was cut off from the cluster for too long, or its client
/// was shut down. Somebody else may have it since.
public struct LockLost: Error, Equatable, CustomStringConvertible, LocalizedError {
    /// The lock's name.
    public let lock: String
    /// The token of the grant that was lost.
    public let token: LogIndex
    /// Why, if the client knows, such as `forbidden`. `==` ignores it.
    public internal(set) var cause: FlotillaError?

    public static func == (left: LockLost, right: LockLost) -> Bool {
        left.lock == right.lock && left.token == right.token
    }

    /// One line for people.
    public var description: String {
        "lock '\(lock)' was lost while it was held, with token \(token)\(cause.map { ": \($0)" } ?? "")"
    }
    /// The same.
    public var errorDescription: String? { description }
}
