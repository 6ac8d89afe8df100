import FlotillaMachine
import FlotillaWire
import NIOCore

/// The settings, commands, replies and queries of a lock cluster, with their encodings. Lock names are limited to 255
/// bytes.
extension Locks {
    /// The settings that are chosen when a lock cluster is created.
    public struct Settings: WireCodable, Equatable {
        /// A marker that distinguishes encoded settings from the arbitrary bytes that version 0 accepted and ignored.
        private static let label = "token floor"

        /// The lowest fencing token that the cluster may issue, at most 2^61.
        ///
        /// Version 0 of the state machine ignores the floor. A floor above 2^61 is also ignored.
        public var tokenFloor: LogIndex

        /// Creates settings with a lower bound for fencing tokens.
        public init(tokenFloor: LogIndex) { self.tokenFloor = tokenFloor }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeText(Self.label)
            buffer.writeLittle(tokenFloor.rawValue)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            guard try reader.string() == Self.label else { throw WireError(.malformed, "no settings of locks") }
            tokenFloor = try reader.index()
            guard tokenFloor.rawValue <= Limits.position / 2 else {
                throw WireError(.limit, "a floor of \(tokenFloor) leaves no room for tokens")
            }
        }
    }

    /// A command that requests or releases a lock.
    ///
    /// Commands must be sent in a client session. Encoding truncates a lock name to 255 bytes.
    public enum Command: WireCodable, Equatable {
        /// Requests the named lock. Equivalent to `claim` with ticket 0 and an empty requester name, but available in
        /// every version of the state machine.
        case acquire(String)
        /// Releases a lock. Equivalent to `withdraw` with ticket 0, but available in every version.
        case release(String)

        // The following commands require version 1.

        /// Requests a lock, and joins the lock's queue if another claim holds the lock.
        ///
        /// `ticket` distinguishes the claims of one session. `name` describes the requester, and is truncated to 128
        /// bytes. The reply is `granted`, `waiting` or `full`. Repeating an existing claim returns its current status.
        /// Requires version 1 of the state machine.
        case claim(String, ticket: UInt64, name: String)
        /// Releases a lock, or stops waiting for the lock.
        ///
        /// The reply is `released` or `notHeld`. Requires version 1 of the state machine.
        case withdraw(String, ticket: UInt64)

        public func encode(into buffer: inout ByteBuffer) {
            func write(_ tag: UInt8, _ lock: String) {
                buffer.writeLittle(tag)
                buffer.writeText(lock)
            }
            switch self {
            case .acquire(let lock): write(1, lock)
            case .release(let lock): write(2, lock)
            case .claim(let lock, let ticket, let name):
                write(3, lock)
                buffer.writeLittle(ticket)
                buffer.writeTruncatedText(name, limit: Locks.holderBytes)
            case .withdraw(let lock, let ticket):
                write(4, lock)
                buffer.writeLittle(ticket)
            }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            try self.init(from: &reader, at: Locks.versions.upperBound)
        }

        /// Decodes a command, and rejects commands that `version` of the state machine does not support.
        init(from reader: inout WireReader, at version: MachineVersion) throws(WireError) {
            let tag: UInt8 = try reader.integer()
            let lock = try reader.string()
            switch tag {
            case 1: self = .acquire(lock)
            case 2: self = .release(lock)
            case 3 where version > 0:
                self = .claim(lock, ticket: try reader.integer(), name: try reader.string(limit: Locks.holderBytes))
            case 4 where version > 0: self = .withdraw(lock, ticket: try reader.integer())
            default: throw WireError(.malformed, "unknown command \(tag) about a lock")
            }
        }
    }

    /// The result of a command.
    public enum Reply: WireCodable, Equatable {
        /// The request holds the lock. The associated value is the fencing token.
        case granted(LogIndex)
        /// The claim is queued after `ahead` other claims, including the holder's claim.
        ///
        /// The session receives a ``Locks/Granted`` message when the claim acquires the lock.
        case waiting(ahead: Int)
        /// The session's request for the lock was removed, whether the request held the lock or was waiting.
        case released
        /// The session neither holds nor waits for the lock with the given ticket number.
        case notHeld
        /// The request was rejected because the cluster has reached its limit of 10,000 held and waiting lock requests.
        case full
        /// The command was rejected because it was not sent in a client session.
        case noSession

        public func encode(into buffer: inout ByteBuffer) {
            switch self {
            case .granted(let token):
                buffer.writeLittle(UInt8(1))
                buffer.writeLittle(token.rawValue)
            case .waiting(let ahead):
                buffer.writeLittle(UInt8(2))
                buffer.writeLittle(UInt32(clamping: ahead))
            case .released: buffer.writeLittle(UInt8(3))
            case .notHeld: buffer.writeLittle(UInt8(4))
            case .full: buffer.writeLittle(UInt8(5))
            case .noSession: buffer.writeLittle(UInt8(6))
            }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            switch try reader.integer(as: UInt8.self) {
            case 1: self = .granted(try reader.index())
            case 2: self = .waiting(ahead: Int(try reader.integer(as: UInt32.self)))
            case 3: self = .released
            case 4: self = .notHeld
            case 5: self = .full
            case 6: self = .noSession
            case let tag: throw WireError(.malformed, "unknown reply \(tag) about a lock")
            }
        }
    }

    /// A query for the holder of a lock, or for the state machine version that the cluster runs.
    public struct Query: WireCodable, Equatable {
        /// A query for the state machine version that the cluster runs.
        public static let version = Query(lock: "", asksForVersion: true)

        /// The lock's name.
        public var lock: String
        private let asksForVersion: Bool

        /// Creates a query for the holder of the named lock.
        public init(lock: String) { self.init(lock: lock, asksForVersion: false) }

        private init(lock: String, asksForVersion: Bool) {
            self.lock = lock
            self.asksForVersion = asksForVersion
        }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeText(lock)
            if asksForVersion { buffer.writeBool(true) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            lock = try reader.string()
            asksForVersion = lock.isEmpty && reader.remaining > 0 ? try reader.bool() : false
        }
    }

    /// The result of a query.
    public enum Answer: WireCodable, Equatable {
        /// No session holds the lock.
        case free
        /// A session holds the lock with the given fencing token.
        ///
        /// `waiting` is the number of other sessions that wait for the lock. `name` is the name of the holder's claim,
        /// and may be empty.
        case owned(by: SessionID, LogIndex, waiting: Int, name: String = "")
        /// The state machine version that the cluster runs.
        case version(MachineVersion)

        public func encode(into buffer: inout ByteBuffer) {
            switch self {
            case .free: buffer.writeLittle(UInt8(0))
            case .owned(let session, let token, let waiting, let name):
                buffer.writeLittle(UInt8(1))
                session.encode(into: &buffer)
                buffer.writeLittle(token.rawValue)
                buffer.writeLittle(UInt32(clamping: waiting))
                if !name.isEmpty { buffer.writeText(name) }
            case .version(let version):
                buffer.writeLittle(UInt8(2))
                buffer.writeLittle(version.rawValue)
            }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            switch try reader.integer(as: UInt8.self) {
            case 0: self = .free
            case 1:
                self = .owned(
                    by: try SessionID(from: &reader), try reader.index(),
                    waiting: Int(try reader.integer(as: UInt32.self)),
                    name: reader.remaining > 0 ? try reader.string() : "")
            case 2: self = .version(MachineVersion(try reader.integer(as: UInt32.self)))
            case let tag: throw WireError(.malformed, "unknown answer \(tag) about a lock")
            }
        }
    }

    /// A message that notifies a session that one of its claims holds a lock.
    ///
    /// The cluster sends the message when a waiting claim acquires the lock, and a new leader sends the message to
    /// every holder. The message can therefore arrive more than once. It can also arrive after the lock was released.
    public struct Granted: WireCodable, Equatable {
        /// The lock's name.
        public var lock: String
        /// The fencing token of the grant.
        public var token: LogIndex
        /// The number that the session chose for the granted request, to distinguish it from the session's other
        /// requests.
        public var ticket: UInt64
        /// The log index at which the lock was granted. The reply to a command with a higher index supersedes this
        /// message.
        public var index: LogIndex

        /// Creates a grant message. If `index` is `nil`, the token is used as the index.
        public init(lock: String, token: LogIndex, ticket: UInt64 = 0, index: LogIndex? = nil) {
            self.lock = lock
            self.token = token
            self.ticket = ticket
            self.index = index ?? token
        }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeText(lock)
            buffer.writeLittle(token.rawValue)
            guard ticket != 0 || index != token else { return }
            buffer.writeLittle(ticket)
            buffer.writeLittle(index.rawValue)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(lock: try reader.string(), token: try reader.index())
            guard reader.remaining > 0 else { return }
            ticket = try reader.integer()
            index = try reader.index()
        }
    }

    /// The type of message that a lock cluster sends to client sessions.
    public typealias Message = Granted
}
