import FlotillaWire
import NIOCore

extension Tree {
    /// A command that modifies a tree.
    @_documentation(visibility: internal)
    public enum Command: Equatable, Sendable {
        /// Runs an operation atomically.
        case perform(Operation)
        /// Creates a lease. A duration of less than two seconds is increased to two seconds.
        case grant(Lease, seconds: Int64)
        /// Renews leases. The outcome lists the renewed leases, and omits leases that no longer exist.
        case keepAlive([Lease])
        /// Revokes a lease and deletes all its keys in one revision.
        case revoke(Lease)
        /// Discards the history before a revision.
        case compact(Int64)
        /// Advances the tree to a higher revision and discards all earlier history.
        case raiseRevision(Int64)
        /// Makes the holder of a lease the exclusive runner of a trigger, and creates the trigger if necessary. The
        /// outcome is the trigger's position in the history.
        case claimTrigger(String, Lease, on: TreePattern)
        /// Advances the stored position of a trigger that the lease has claimed. The position never moves backward.
        case moveTrigger(String, Lease, to: Position)
        /// Deletes a trigger. The outcome is `deleted`, with a count of 0 if the trigger did not exist.
        case deleteTrigger(String)
        /// Performs one round of expiry and compaction. The leader appends this command automatically.
        case tidy(round: Int64)
        /// Publishes data that describes the client, such as an etcd gateway, for the duration of the client's session.
        /// See `Announcement`.
        case announce([UInt8])
        /// Changes limits of the tree. Requires version 1.
        case changeLimits(LimitChanges)
    }

    /// Decodes a command, and rejects commands that `version` does not support.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        try Command(from: &reader, at: version)
    }

    /// A query that reads a tree.
    @_documentation(visibility: internal)
    public enum Query: Equatable, Sendable {
        /// Reads only the current revision and the compacted revision, which every reply contains.
        case revision
        /// Reads the first page of a key range.
        case page(Read)
        /// Runs a read-only operation. The query is rejected if it would execute a put or a delete.
        case perform(Operation)
        /// Reads one page of changes from the history.
        case changes(ChangeRequest)
        /// Lists leases in ascending order of ID, starting at `from`. `limit` must not exceed
        /// `Tree.Limits.readRecords`.
        case leases(from: Lease, limit: Int)
        /// Reads one page of the keys that are attached to a lease, without their values.
        case keys(of: Lease, from: Key)
        /// Reads the size and settings of the tree, and the data that clients have published with `announce`.
        case status
    }
}

extension Tree.Command: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .perform(let operation): buffer.write(tag: 1, operation)
        case .grant(let lease, let seconds):
            buffer.write(tag: 2, lease)
            buffer.writeLittle(seconds)
        case .keepAlive(let leases):
            buffer.write(tag: 3)
            buffer.write(all: leases)
        case .revoke(let lease): buffer.write(tag: 4, lease)
        case .compact(let revision): buffer.write(tag: 5, revision)
        case .raiseRevision(let revision): buffer.write(tag: 6, revision)
        case .claimTrigger(let name, let lease, let pattern):
            buffer.write(tag: 7)
            buffer.writeWholeText(name)
            lease.encode(into: &buffer)
            pattern.encode(into: &buffer)
        case .moveTrigger(let name, let lease, let position):
            buffer.write(tag: 8)
            buffer.writeWholeText(name)
            lease.encode(into: &buffer)
            position.encode(into: &buffer)
        case .deleteTrigger(let name):
            buffer.write(tag: 9)
            buffer.writeWholeText(name)
        case .tidy(let round): buffer.write(tag: 10, round)
        case .announce(let content):
            buffer.write(tag: 11)
            buffer.writeBlock(ByteBuffer(bytes: content))
        case .changeLimits(let changes): buffer.write(tag: 12, changes)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        try self.init(from: &reader, at: Tree.versions.upperBound)
    }

    fileprivate init(from reader: inout WireReader, at version: MachineVersion) throws(WireError) {
        switch try reader.tag() {
        case 1: self = .perform(try Tree.Operation(from: &reader))
        case 2: self = .grant(try Tree.Lease(from: &reader), seconds: try reader.integer())
        case 3: self = .keepAlive(try reader.all(limit: Tree.Limits.operations))
        case 4: self = .revoke(try Tree.Lease(from: &reader))
        case 5: self = .compact(try reader.integer())
        case 6: self = .raiseRevision(try reader.integer())
        case 7:
            self = .claimTrigger(
                try reader.triggerName(), try Tree.Lease(from: &reader), on: try TreePattern(from: &reader))
        case 8:
            self = .moveTrigger(
                try reader.triggerName(), try Tree.Lease(from: &reader), to: try Tree.Position(from: &reader))
        case 9: self = .deleteTrigger(try reader.triggerName())
        case 10: self = .tidy(round: try reader.integer())
        case 11: self = .announce(try reader.bytes(limit: Limits.commandBytesMax))
        case 12 where version > 0: self = .changeLimits(try Tree.LimitChanges(from: &reader))
        case let tag: throw WireError(unknown: Self.self, tag)
        }
    }
}

extension WireReader {
    fileprivate mutating func triggerName() throws(WireError) -> String {
        let name = try wholeText()
        if (1...Limits.nameBytes).contains(name.utf8.count) { return name }
        throw WireError(.limit, "the name of a trigger must have 1 to \(Limits.nameBytes) bytes (Limits.nameBytes)")
    }
}

extension Tree.Query: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .revision: buffer.write(tag: 1)
        case .page(let read): buffer.write(tag: 2, read)
        case .perform(let operation): buffer.write(tag: 3, operation)
        case .changes(let request): buffer.write(tag: 4, request)
        case .leases(let first, let limit):
            buffer.write(tag: 5, first)
            buffer.write(number: limit)
        case .keys(let lease, let start):
            buffer.write(tag: 6, lease)
            buffer.write(treeKey: start)
        case .status: buffer.write(tag: 7)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.tag() {
        case 1: self = .revision
        case 2: self = .page(try Tree.Read(from: &reader))
        case 3: self = .perform(try Tree.Operation(from: &reader))
        case 4: self = .changes(try Tree.ChangeRequest(from: &reader))
        case 5:
            let (first, limit) = (try Tree.Lease(from: &reader), try reader.number())
            guard limit <= Tree.Limits.readRecords else {
                throw WireError(.limit, "\(limit) leases exceed Tree.Limits.readRecords")
            }
            self = .leases(from: first, limit: limit)
        case 6: self = .keys(of: try Tree.Lease(from: &reader), from: try reader.treeKey())
        case 7: self = .status
        case let tag: throw WireError(unknown: Self.self, tag)
        }
    }
}
