import FlotillaWire

/// The commands that a leader has decoded to validate them, kept in log order until the leader applies them.
///
/// The commands are only a cache: a command that is missing here is decoded again from its log entry.
///
/// `@unchecked Sendable` is safe because only the thread that uses the state machine accesses the cache.
@usableFromInline
final class DecodedCommands<Command>: @unchecked Sendable {
    /// The maximum total length of the kept commands' entries, in bytes.
    static var bytesMax: Int { 1 << 20 }
    @inlinable static var countMax: Int { 4_096 }

    // Two ring buffers. A generic collection would cost almost as much as decoding, because `keep` is not specialised.
    @usableFromInline let commands = UnsafeMutablePointer<Command>.allocate(capacity: countMax)
    private let headers = UnsafeMutablePointer<EntryHeader>.allocate(capacity: countMax)
    private var first = 0
    private(set) var count = 0
    private var bytes = 0

    deinit {
        while count > 0 { (commands + removeFirst()).deinitialize(count: 1) }
        commands.deallocate()
        headers.deallocate()
    }

    /// Keeps the command of the entry with this header, unless the cache is full.
    func keep(_ command: consuming Command, of header: EntryHeader) {
        guard count < Self.countMax, bytes + header.entryLength <= Self.bytesMax else { return }
        if count == 0 { first = 0 }
        let position = (first + count) % Self.countMax
        (commands + position).initialize(to: command)
        (headers + position).initialize(to: header)
        count += 1
        bytes += header.entryLength
    }

    /// Removes and returns the command of the entry with this header, and discards the commands of earlier entries.
    @inlinable
    func take(for header: EntryHeader) -> Command? { remove(through: header).map { (commands + $0).move() } }

    /// Returns the position of the entry's command, which the caller must move out of `commands`.
    @usableFromInline
    func remove(through header: EntryHeader) -> Int? {
        while count > 0, headers[first].index <= header.index {
            let position = removeFirst()
            let kept = headers[position]
            if kept.index == header.index, kept.term == header.term, kept.bodyChecksum == header.bodyChecksum {
                return position
            }
            (commands + position).deinitialize(count: 1)
        }
        return nil
    }

    private func removeFirst() -> Int {
        defer { first = (first + 1) % Self.countMax }
        count -= 1
        bytes -= headers[first].entryLength
        return first
    }
}
