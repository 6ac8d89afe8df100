import NIOCore

/// Identifies the history of a cluster after recovery from quorum loss with `server shrink`.
///
/// Members that are shrunk separately keep the same cluster ID and often have the same terms, so only this random
/// number distinguishes their logs. Requires `FormatLevel.histories`.
package struct HistoryID: Hashable, Sendable {
    package let rawValue: UInt64

    /// Returns `nil` for zero, which is the encoding of a missing ID.
    package init?(rawValue: UInt64) {
        guard rawValue != 0 else { return nil }
        self.rawValue = rawValue
    }

    package init(using generator: inout some RandomNumberGenerator) { rawValue = max(1, generator.next()) }
}

extension ByteBuffer {
    /// Appends one history ID for each element of a list that was written earlier, with zero for `nil`. Appends nothing
    /// if all IDs are `nil`.
    mutating func writeHistories(_ histories: [HistoryID?]) {
        guard histories.contains(where: { $0 != nil }) else { return }
        write(.histories)
        for history in histories { writeLittle(history?.rawValue ?? 0) }
    }
}

extension WireReader {
    /// Reads the history IDs that `writeHistories` appended, and stores them in the elements.
    mutating func readHistories<Element>(
        of elements: inout [Element], _ history: WritableKeyPath<Element, HistoryID?>
    ) throws(WireError) {
        guard consumeTag(.histories) else { return }
        for index in elements.indices { elements[index][keyPath: history] = HistoryID(rawValue: try integer()) }
    }
}
