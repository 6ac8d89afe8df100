import FlotillaWire
import Foundation

/// A number that increases with each acquisition of a lock.
///
/// Send `rawValue` with every request to an external resource, and make the resource reject tokens that are lower than
/// the highest token that it has seen.
public typealias FencingToken = LogIndex

/// The current holder of a lock.
public struct LockHolder: Equatable, Sendable {
    /// The holder's fencing token.
    public let token: LogIndex
    /// How many other processes wait for the lock.
    public let waiting: Int
    /// The holder's name, or `nil` if the lock was acquired without a name.
    public let name: String?

    /// The default holder name, `host:pid`. Uses `gethostname`, because `ProcessInfo.hostName` can block on a DNS
    /// lookup.
    static let thisProcess: String = {
        var bytes = [UInt8](repeating: 0, count: 256)
        _ = bytes.withUnsafeMutableBytes {
            $0.baseAddress.map { gethostname($0.assumingMemoryBound(to: CChar.self), 255) }
        }
        return "\(String(decoding: bytes.prefix(100).prefix { $0 != 0 }, as: UTF8.self)):\(getpid())"
    }()
}

/// An error that reports the loss of a lock before the work under the lock had finished.
///
/// The client could not reach the cluster for too long, or was shut down. Another process may now hold the lock.
public struct LockLost: Error, Equatable, CustomStringConvertible, LocalizedError {
    /// The lock's name.
    public let lock: String
    /// The fencing token with which the lock was held.
    public let token: LogIndex
    /// The reason for the loss, such as `forbidden`, if the client knows the reason.
    public internal(set) var cause: FlotillaError?

    /// Compares the lock and the token, and ignores `cause`.
    public static func == (left: LockLost, right: LockLost) -> Bool {
        left.lock == right.lock && left.token == right.token
    }

    /// A message with the lock's name, the token and the cause.
    public var description: String {
        "lock '\(lock)' was lost while it was held, with token \(token)\(cause.map { ": \($0)" } ?? "")"
    }
    /// The same text as `description`.
    public var errorDescription: String? { description }
}
