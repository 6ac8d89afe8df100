import FlotillaWire
import NIOCore

extension Tree {
    /// The reply to a command, or the answer to a query.
    @_documentation(visibility: internal)
    public struct Reply: Equatable, Sendable {
        /// The tree's current revision. After a write that changed keys, this is the revision that the write created.
        public var revision: Int64
        /// The oldest revision that can be read, or 0 if the tree started at revision 1 and has never been compacted.
        public var compactedRevision: Int64
        /// The result of the command or query.
        public var outcome: Outcome
    }

    /// The result of a command, a query or an operation.
    @_documentation(visibility: internal)
    public enum Outcome: Equatable, Sendable {
        /// The request succeeded and has no further result.
        case done
        /// A put succeeded. `previous` is the replaced item, if the key existed and the put set `wantsPrevious`.
        case stored(previous: Item?)
        /// The number of deleted keys or triggers. `previous` contains the deleted items if the delete set
        /// `wantsPrevious`.
        case deleted(count: Int, previous: [Item])
        /// One page of the result of a read.
        case page(Page)
        /// Whether all conditions of a transaction held, and the outcome of each operation in the branch that ran.
        case transaction(succeeded: Bool, [Outcome])
        /// The leases that were granted, renewed or listed.
        case leases([LeaseState])
        /// One page of changes from the history.
        case changes(ChangePage)
        /// The position of the first change that the claimed trigger has not handled.
        case position(Position)
        /// The tree's size, settings and announcements.
        case status(Status)
        /// The request was rejected and had no effect.
        case refused(Refusal)
    }

    /// An error that describes why a tree rejected a request.
    @_documentation(visibility: internal)
    public struct Refusal: Error, Equatable, Sendable {
        /// The category of a rejection.
        ///
        /// - `invalid`: An argument is not valid.
        /// - `tooLarge`: The request exceeds one of `Tree.Limits`.
        /// - `full`: The tree has exceeded `max-bytes`.
        /// - `compacted`: The revision has already been compacted.
        /// - `futureRevision`: The tree has not reached the revision.
        /// - `duplicateKey`: A transaction puts a key twice, or both puts and deletes a key.
        /// - `keyNotFound`: A required key or trigger does not exist.
        /// - `ownerNotFound`: The owner of a `whileExists` lifetime does not exist.
        /// - `leaseNotFound`: The lease was never granted, has expired or was revoked.
        /// - `leaseExists`: A lease with the same ID already exists.
        /// - `triggerTaken`: Another active lease has claimed the trigger.
        public enum Reason: UInt8, Sendable {
            case invalid, tooLarge, full, compacted, futureRevision, duplicateKey, keyNotFound, ownerNotFound
            case leaseNotFound, leaseExists, triggerTaken
        }

        /// The category of the rejection.
        public var reason: Reason
        /// A human-readable explanation.
        public var message: String

        init(_ reason: Reason, _ message: String) { (self.reason, self.message) = (reason, message) }

        package init(compacted revision: Int64, oldest: Int64) {
            self.init(.compacted, "revision \(revision) is compacted, the oldest is \(max(1, oldest))")
        }
    }
}

extension FlotillaError {
    /// Creates the error that the SDK throws when a tree rejects a request.
    package init(_ refusal: Tree.Refusal) {
        let code: Code =
            switch refusal.reason {
            case .invalid, .futureRevision, .duplicateKey: .invalidArgument
            case .tooLarge: .tooLarge
            case .compacted: .compacted
            case .full, .keyNotFound, .ownerNotFound, .leaseNotFound, .leaseExists, .triggerTaken: .refused
            }
        self.init(code, refusal.message)
    }
}

extension Tree.Reply: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(revision)
        buffer.writeLittle(compactedRevision)
        outcome.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            revision: try reader.counter(), compactedRevision: try reader.counter(),
            outcome: try Tree.Outcome(from: &reader))
    }
}

/// Support for encoding a large page directly from the stored records, without an intermediate copy of each value.
extension Tree.Reply {
    /// Writes the part of a page reply that precedes the items. Ignores `outcome`.
    func encodePageHead(itemCount: Int, into buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(
            revision, compactedRevision, Tree.Outcome.pageTag, UInt32(itemCount), endianness: .little)
    }
}

extension Tree.Outcome: WireCodable {
    static let pageTag: UInt8 = 4

    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .done: buffer.write(tag: 1)
        case .stored(let previous):
            buffer.write(tag: 2)
            buffer.write(optional: previous)
        case .deleted(let count, let previous):
            buffer.write(tag: 3, Int64(count))
            buffer.write(all: previous)
        case .page(let page): buffer.write(tag: Self.pageTag, page)
        case .transaction(let succeeded, let outcomes):
            buffer.write(tag: 5)
            buffer.writeBool(succeeded)
            buffer.write(all: outcomes)
        case .leases(let leases):
            buffer.write(tag: 6)
            buffer.write(all: leases)
        case .changes(let page): buffer.write(tag: 7, page)
        case .position(let position): buffer.write(tag: 8, position)
        case .status(let status): buffer.write(tag: 10, status)
        case .refused(let refusal):
            buffer.write(tag: 9)
            buffer.write(tag: refusal.reason.rawValue)
            buffer.writeTruncatedText(refusal.message, limit: Limits.errorMessageBytes)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) { try self.init(from: &reader, depth: 0) }

    private init(from reader: inout WireReader, depth: Int) throws(WireError) {
        guard depth <= Tree.Limits.depth else { throw WireError(.limit, "an outcome exceeds Tree.Limits.depth") }
        switch try reader.tag() {
        case 1: self = .done
        case 2: self = .stored(previous: try reader.optional())
        case 3: self = .deleted(count: try reader.number(), previous: try reader.all())
        case Self.pageTag: self = .page(try Tree.Page(from: &reader))
        case 5:
            self = .transaction(
                succeeded: try reader.bool(),
                try reader.list(limit: .max) { (reader) throws(WireError) -> Self in
                    try Self(from: &reader, depth: depth + 1)
                })
        case 6: self = .leases(try reader.all())
        case 7: self = .changes(try Tree.ChangePage(from: &reader))
        case 8: self = .position(try Tree.Position(from: &reader))
        case 9: self = .refused(Tree.Refusal(try reader.option(), try reader.string(limit: Limits.errorMessageBytes)))
        case 10: self = .status(try Tree.Status(from: &reader))
        case let tag: throw WireError(unknown: Self.self, tag)
        }
    }
}
