import NIOCore

/// The indexes of the log entries that a state machine still needs even though a snapshot covers them.
public struct LiveIndexes: Sendable, Equatable {
    /// The indexes in ascending order, without duplicates.
    public private(set) var ascending: [LogIndex]

    /// Creates a set from indexes in any order, ignoring duplicates.
    public init(_ indexes: some Sequence<LogIndex> = []) {
        var sorted = Array(indexes)
        sorted.sort()
        var kept = 0
        for position in sorted.indices where position == 0 || sorted[position] != sorted[kept - 1] {
            sorted[kept] = sorted[position]
            kept += 1
        }
        sorted.removeLast(sorted.count - kept)
        ascending = sorted
    }

    /// The number of indexes.
    public var count: Int { ascending.count }
    /// Whether the set contains no index.
    public var isEmpty: Bool { ascending.isEmpty }
    /// The highest index, or `nil` if the set is empty.
    public var last: LogIndex? { ascending.last }

    /// Returns whether the set contains `index`, using a binary search.
    public func contains(_ index: LogIndex) -> Bool {
        let position = position(of: index)
        return position < ascending.count && ascending[position] == index
    }

    /// Returns the indexes from `first` through `last` in ascending order, or no indexes if `last` is less than
    /// `first`.
    public func within(_ first: LogIndex, through last: LogIndex) -> ArraySlice<LogIndex> {
        guard first <= last else { return [] }
        return ascending[position(of: first)..<position(of: last.next)]
    }

    /// The first position whose index is not below `index`.
    private func position(of index: LogIndex) -> Int {
        var low = 0
        var high = ascending.count
        while low < high {
            let middle = (low + high) / 2
            if ascending[middle] < index { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension LiveIndexes {
    /// The maximum number of indexes in one encoded chunk.
    public static let pieceCount = 65_536

    /// Encodes the indexes as chunks that can be decoded one at a time.
    ///
    /// A chunk consists of a 4-byte count, the 8-byte first index, and the distance of each further index from its
    /// predecessor as an unsigned LEB128 number.
    public func encodedPieces() -> [ByteBuffer] {
        stride(from: 0, to: ascending.count, by: Self.pieceCount).map { start in
            let piece = ascending[start..<min(ascending.count, start + Self.pieceCount)]
            var buffer = ByteBuffer()
            buffer.reserveCapacity(12 + piece.count * 2)
            buffer.writeLittle(UInt32(piece.count))
            buffer.writeLittle(piece[start].rawValue)
            var before = piece[start]
            for index in piece.dropFirst() {
                buffer.writeVariableLength(index.rawValue - before.rawValue)
                before = index
            }
            return buffer
        }
    }

    /// Adds the indexes of an encoded chunk, which must be higher than all indexes in the set.
    ///
    /// - Throws: ``WireError`` if the chunk is malformed or out of order. Some of its indexes may already have been
    ///   added.
    public mutating func append(encoded piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        let count = Int(try reader.integer(as: UInt32.self))
        // Every index after the first needs at least one byte, so reject a count that the remaining bytes cannot hold.
        guard count > 0, count <= Self.pieceCount, count - 1 <= reader.remaining else {
            throw WireError(.malformed, "\(count) live indexes in \(piece.readableBytes) bytes")
        }
        var index = try reader.index()
        guard index > ascending.last ?? .zero else { throw WireError(.malformed, "live indexes that do not ascend") }
        ascending.append(index)
        for _ in 1..<count {
            let (next, overflow) = index.rawValue.addingReportingOverflow(try reader.variableLength())
            guard !overflow, next > index.rawValue, next <= Limits.position else {
                throw WireError(.malformed, "live indexes that do not ascend")
            }
            index = LogIndex(next)
            ascending.append(index)
        }
        guard reader.remaining == 0 else { throw WireError(.malformed, "bytes behind the live indexes") }
    }
}
