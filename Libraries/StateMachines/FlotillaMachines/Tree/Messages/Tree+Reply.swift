import FlotillaWire
import NIOCore

extension Tree {
    /// The reply to a command, or the answer to a query.
    @_documentation(visibility: internal)
    public struct Reply: Equatable, Sendable {
        /// The tree's newest revision. After a write, it is the one that the write has made.
        public var revision: Int64
        /// The oldest revision that can be read; 0 before the first compaction.
        public var compactedRevision: Int64
        public var outcome: Outcome
    }

    /// What has come of a command, a query or an operation.
    @_documentation(visibility: internal)
    public enum Outcome: Equatable, Sendable {
        case done
        case stored(previous: Item?)
        case deleted(count: Int, previous: [Item])
        case page(Page)
        /// Whether the conditions have held, and an outcome for each operation of that branch.
        case transaction(succeeded: Bool, [Outcome])
        case leases([LeaseState])
        case changes(ChangePage)
        case position(Position)
        case status(Status)
        /// Nothing has changed.
        case refused(Refusal)
    }

    /// Why a tree has refused a request.
    @_documentation(visibility: internal)
    public struct Refusal: Error, Equatable, Sendable {
        /// The kinds of refusals.
        public enum Reason: UInt8, Sendable {
            case invalid, tooLarge, full, compacted, futureRevision, duplicateKey, keyNotFound, ownerNotFound
            case leaseNotFound, leaseExists, triggerTaken
        }

        public var reason: Reason
        public var message: String

        init(_ reason: Reason, _ message: String) { (self.reason, self.message) = (reason, message) }

        package init(compacted revision: Int64, oldest: Int64) {
            self.init(.compacted, "revision \(revision) is compacted, the oldest is \(max(1, oldest))")
        }
    }
}

extension FlotillaError {
    /// The error that the SDK throws for a refusal.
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

/// Pages are long, so they can be written without a copy of each value.
extension Tree.Reply {
    /// Writes what comes before the items, if the outcome is a page.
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
            buffer.writeText(refusal.message, limit: Limits.errorMessageBytes)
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
