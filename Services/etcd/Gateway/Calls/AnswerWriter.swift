import EtcdMessages
import Flotilla
import NIOCore

/// Encodes the outcomes of tree operations directly as etcd's protobuf responses, using the field numbers from
/// `keys.proto`.
///
/// The generated protobuf types are not used, because they would allocate and copy each key and value twice.
struct AnswerWriter {
    private(set) var bytes = ByteBufferAllocator().buffer(capacity: 512)

    /// Writes the response to a put, a delete, a transaction, or a range whose result fits into one page.
    ///
    /// - Parameter header: The response header, which contains the revision after the operation.
    mutating func write(_ outcome: Tree.Outcome, header: ResponseHeader) throws {
        write(header)
        switch outcome {
        case .stored(let previous): if let previous { write(previous, as: 2) }
        case .deleted(let count, let previous):
            write(Int64(count), as: 2)
            for item in previous { write(item, as: 3) }
        case .page(let page):
            write(pairs: page.items[...])
            writeRangeEnd(hasMore: page.isCut, count: page.count)
        case .transaction(let succeeded, let outcomes):
            var revision = header.revision - (outcome.hasWritten ? 1 : 0)
            try writeBranch(succeeded, outcomes[...], at: &revision, making: header.revision)
        default: throw Tree.Outcome.unexpected
        }
    }

    /// Writes the responses to the operations in a transaction's executed branch. Responses before the transaction's
    /// first write carry the revision from before the transaction. All later responses carry `made`, the revision that
    /// the transaction created.
    private mutating func writeBranch(
        _ succeeded: Bool, _ outcomes: ArraySlice<Tree.Outcome>, at revision: inout Int64, making made: Int64
    ) throws {
        write(succeeded ? 1 : 0, as: 2)
        var rest = outcomes
        while let next = rest.popFirst() {
            var inner = AnswerWriter()
            switch next {
            case .transaction(let succeeded, let outcomes):
                inner.write(ResponseHeader())
                try inner.writeBranch(succeeded, outcomes[...], at: &revision, making: made)
                writeInTransaction(inner.bytes, as: 4)
            case .page(let counted):
                guard case .page(var page)? = rest.popFirst() else { throw Tree.Outcome.unexpected }
                page.count = counted.count
                try inner.write(.page(page), header: .inner(revision))
                writeInTransaction(range: inner.bytes)
            default:
                if next.hasWritten { revision = made }
                try inner.write(next, header: .inner(revision))
                if case .stored = next {
                    writeInTransaction(inner.bytes, as: 2)
                } else {
                    writeInTransaction(inner.bytes, as: 3)
                }
            }
        }
    }

    mutating func writeInTransaction(range: ByteBuffer) { writeInTransaction(range, as: 1) }

    private mutating func writeInTransaction(_ response: ByteBuffer, as field: UInt8) {
        // This length assumes that `ProtobufFields.add` writes the nested response below. That method omits empty byte
        // strings, but a response always contains a header and is therefore never empty.
        let length = ProtobufFields.size(ofLength: response.readableBytes)
        append(atMost: length) { fields in
            fields.begin(3, length: length)
            response.withUnsafeReadableBytes { fields.add($0, as: field) }
        }
    }

    // MARK: Parts of responses

    mutating func write(_ header: ResponseHeader) {
        let (cluster, member) = (Int64(bitPattern: header.clusterID), Int64(bitPattern: header.memberID))
        let numbers = (cluster, member, header.revision, Int64(bitPattern: header.raftTerm))
        let length = ProtobufFields.size(of: numbers)
        append(atMost: length) { fields in
            fields.begin(1, length: length)
            fields.add(numbers.0, as: 1)
            fields.add(numbers.1, as: 2)
            fields.add(numbers.2, as: 3)
            fields.add(numbers.3, as: 4)
        }
    }

    /// Reserves 2 MiB for a response of several pages, so that the buffer is not copied repeatedly as it grows.
    mutating func expectSeveralPages() { bytes.reserveCapacity(2 << 20) }

    mutating func write(pairs items: ArraySlice<Tree.Item>) {
        bytes.reserveCapacity(minimumWritableBytes: items.reduce(0) { $0 + $1.byteCount })
        for item in items { write(item, as: 2) }
    }

    mutating func write(pairs count: Int, of reply: Tree.LazyReply) throws {
        // An encoded etcd key-value pair is usually shorter than the tree's encoding of the item. The extra 128 bytes
        // are for the response header.
        bytes.reserveCapacity(minimumWritableBytes: reply.itemByteCount + 128)
        try reply.visitItems(first: count) { write($0, as: 2) }
    }

    mutating func writeRangeEnd(hasMore: Bool, count: Int) {
        write(hasMore ? 1 : 0, as: 3)
        write(Int64(count), as: 4)
    }

    mutating func write(_ item: Tree.Item, as field: UInt8) { item.lend { write($0, as: field) } }

    private mutating func write(_ item: Tree.BorrowedItem, as field: UInt8) {
        let length = item.pairLength
        append(atMost: length) { fields in
            fields.begin(field, length: length)
            fields.add(item.key, as: 1)
            fields.add(item.createRevision, as: 2)
            fields.add(item.revision, as: 3)
            fields.add(item.version, as: 4)
            fields.add(item.value, as: 5)
            fields.add(item.leaseID, as: 6)
        }
    }

    /// Writes an event of a `WatchResponse`.
    mutating func write(_ change: Tree.Change, previous: Tree.Item?) {
        let item = change.new ?? Tree.Item(deleted: change.key, at: change.revision)
        let kind: Int64 = change.new == nil ? 1 : 0
        let length =
            ProtobufFields.size(of: kind) + ProtobufFields.size(ofLength: item.pairLength)
            + ProtobufFields.size(ofLength: previous?.pairLength ?? 0)
        append(atMost: length) { $0.begin(11, length: length) }
        write(kind, as: 1)
        write(item, as: 2)
        if let previous { write(previous, as: 3) }
    }

    private mutating func write(_ number: Int64, as field: UInt8) { append(atMost: 0) { $0.add(number, as: field) } }

    /// Reserves buffer space, and lets `write` encode fields into it.
    ///
    /// - Parameter length: The maximum number of bytes to write, excluding the tag and the varint of one field.
    private mutating func append(atMost length: Int, _ write: (inout ProtobufFields) -> Void) {
        bytes.writeInPlace(atMost: length + 11) { room in
            var fields = ProtobufFields(in: room)
            write(&fields)
            return fields.count
        }
    }
}

extension ResponseHeader {
    /// Returns the header of a response nested in a transaction's response, which contains only the revision.
    static func inner(_ revision: Int64) -> Self {
        var header = Self()
        header.revision = revision
        return header
    }
}

extension Tree.Item {
    fileprivate var pairLength: Int { lend { $0.pairLength } }
}

extension Tree.BorrowedItem {
    fileprivate var pairLength: Int {
        ProtobufFields.size(ofLength: key.count) + ProtobufFields.size(ofLength: value.count)
            + ProtobufFields.size(of: (createRevision, revision, version, leaseID))
    }
}

extension Tree.Outcome {
    fileprivate var hasWritten: Bool {
        switch self {
        case .stored: true
        case .deleted(let count, _): count > 0
        case .transaction(_, let outcomes): outcomes.contains { $0.hasWritten }
        default: false
        }
    }
}
