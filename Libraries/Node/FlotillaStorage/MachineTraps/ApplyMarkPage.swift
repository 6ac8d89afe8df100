import CFlotilla
import FlotillaWire
import Synchronization

/// The memory of an `ApplyMark`, in the same format as its file. Only one thread writes to the page, but any thread may
/// read the page at any time.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 4 | magic, `FLTA` |
/// | 4 | 2 + 2 | version, 1.0 |
/// | 8 | 8 | 1 while entries are being applied, else 0 |
/// | 16 | 32 | these entries: member, first and last index |
/// | 48 | 32 | the entries that were being applied when the node last terminated; zeros for none |
/// | 80 | 8 | number of poisoned ranges |
/// | 88 | 32 each | poisoned ranges: member, first and last index |
/// | … | 32 each | the entries that were being applied at earlier terminations of the node, the latest first |
/// | 4088 | 8 | number of these earlier ranges |
///
/// A range can also describe another call into a state machine (see `MachineCall`). These words follow the page, in
/// memory only:
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 4096 | 8 | the ID of the thread that makes the current call |
/// | 4104 | 8 + 32 | 1 and a range, which replace offsets 8 to 47 in the file when another thread is ending the process |
/// | 4144 | 8 | the number of calls so far |
/// | 4152 | 8 | 1 during a call, including a query, else 0 |
///
/// The class is `Sendable` because each word is atomic, and the memory stays at the same address as long as the object
/// lives.
package final class ApplyMarkPage: @unchecked Sendable {
    /// The contents of a page.
    struct Contents: Equatable {
        var applying: ApplyMark.Range?
        var suspects: [ApplyMark.Range] = []
        var poisoned: [ApplyMark.Range] = []
    }

    /// The size of the page and of its file.
    package static let byteCount = 4_096
    private static let threadOffset = byteCount
    private static let blameOffset = byteCount + 8
    private static let callsOffset = byteCount + 48
    private static let inCallOffset = byteCount + 56
    private static let wordCount = byteCount / 8 + 8
    private static let magic: UInt32 = 0x4154_4c46
    private static let rangeBytes = 32
    private static let listOffset = 88
    /// The offset of the field that counts the ranges from earlier terminations of the node. Those ranges are stored
    /// directly before this offset.
    private static let earlierOffset = byteCount - 8
    /// The maximum number of entry ranges that fit into the page's two lists together: the ranges that have crashed the
    /// node twice (poisoned), and the ranges that were being applied at earlier terminations.
    static let poisonedMax = (byteCount - listOffset) / rangeBytes

    private let words: UnsafeMutablePointer<Atomic<UInt64>>

    /// Creates an empty page, which is all zeros.
    package init() {
        words = .allocate(capacity: Self.wordCount)
        for place in 0..<Self.wordCount { (words + place).initialize(to: Atomic(0)) }
    }

    deinit { words.deinitialize(count: Self.wordCount).deallocate() }

    /// The address of the page's first byte, for system calls.
    var memory: UnsafeMutableRawPointer { UnsafeMutableRawPointer(words) }

    /// The 64-bit word at a byte offset, which must be a multiple of eight.
    private subscript(offset: Int) -> UInt64 {
        get { UInt64(littleEndian: words[offset / 8].load(ordering: .relaxed)) }
        set { words[offset / 8].store(newValue.littleEndian, ordering: .relaxed) }
    }

    /// Throws if the page has an unknown version or the wrong magic number. An empty page is valid.
    func check() throws(StorageError) {
        let found = UInt32(truncatingIfNeeded: self[0])
        if found == 0 { return }
        let major = UInt16(truncatingIfNeeded: self[0] >> 32)
        guard found == Self.magic else { throw StorageError(.corrupt, "it is no mark of what is applied") }
        guard major == 1 else { throw StorageError(.version, "it has version \(major), and this program knows 1") }
    }

    /// Resets the page to all zeros.
    func clear() { for place in 0..<Self.wordCount { self[place * 8] = 0 } }

    /// The decoded contents of the page. A read that overlaps a write may return a mix of old and new values. The
    /// setter also writes the magic number and version 1.0.
    var contents: Contents {
        get { Contents(applying: applying, suspects: suspects, poisoned: poisoned) }
        set {
            self[0] = UInt64(Self.magic) | 1 << 32
            if let range = newValue.applying { beginCall(range, isBlamed: true) } else { endCall() }
            poisoned = newValue.poisoned
            suspects = newValue.suspects
        }
    }

    /// The entries or the call that a termination of the process would be attributed to.
    private var applying: ApplyMark.Range? {
        hasBlame ? range(at: Self.blameOffset + 8) : self[8] == 0 ? nil : range(at: 16)
    }

    /// - Parameter isBlamed: Whether a termination of the process is attributed to the call.
    func beginCall(_ range: ApplyMark.Range, isBlamed: Bool) {
        store(range, at: 16)
        // Record the calling thread, so that the signal handler does not blame this call if another thread crashes.
        words[Self.threadOffset / 8].store(flotilla_thread(), ordering: .relaxed)
        self[Self.callsOffset] &+= 1
        self[Self.inCallOffset] = 1
        self[8] = isBlamed ? 1 : 0
    }

    func endCall() {
        self[8] = 0
        self[Self.inCallOffset] = 0
    }

    /// Whether a thread other than the event loop is ending the process.
    var hasBlame: Bool { self[Self.blameOffset] != 0 }

    var isInCall: Bool { self[Self.inCallOffset] != 0 }

    /// The call that is running. Only two reads that return the same number prove that the range is consistent.
    var currentCall: (number: UInt64, range: ApplyMark.Range)? {
        isInCall ? range(at: 16).map { (self[Self.callsOffset], $0) } : nil
    }

    /// Returns `range` in the form in which a signal handler records it.
    func blame(for range: ApplyMark.Range) -> flotilla_blame {
        let (first, last) = (range.indexes.lowerBound.rawValue, range.indexes.upperBound.rawValue)
        return flotilla_blame(
            memory: memory,
            range: (range.uid.high.littleEndian, range.uid.low.littleEndian, first.littleEndian, last.littleEndian))
    }

    /// The entries that were being applied when earlier runs of the node terminated, with the most recent last.
    var suspects: [ApplyMark.Range] {
        get {
            let count = min(Int(clamping: self[Self.earlierOffset]), Self.poisonedMax)
            let earlier = (0..<count).compactMap { range(at: Self.earlierOffset - ($0 + 1) * Self.rangeBytes) }
            return earlier + [range(at: 48)].compactMap { $0 }
        }
        set {
            store(newValue.last, at: 48)
            let earlier = newValue.dropLast()
            precondition(earlier.count <= Self.poisonedMax, "more suspects than fit")
            for (place, range) in earlier.enumerated() {
                store(range, at: Self.earlierOffset - (place + 1) * Self.rangeBytes)
            }
            self[Self.earlierOffset] = UInt64(earlier.count)
        }
    }

    /// The entries that must not be applied, because they have crashed the node twice.
    var poisoned: [ApplyMark.Range] {
        get {
            let count = min(Int(clamping: self[80]), Self.poisonedMax)
            return (0..<count).compactMap { range(at: Self.listOffset + $0 * Self.rangeBytes) }
        }
        set {
            precondition(newValue.count <= Self.poisonedMax, "more poisoned servers than fit")
            for (place, range) in newValue.enumerated() { store(range, at: Self.listOffset + place * Self.rangeBytes) }
            self[80] = UInt64(newValue.count)
        }
    }

    private func range(at offset: Int) -> ApplyMark.Range? {
        let uid = ServerUID(high: self[offset], low: self[offset + 8])
        let (first, last) = (LogIndex(self[offset + 16]), LogIndex(self[offset + 24]))
        return uid == .none || first > last ? nil : ApplyMark.Range(uid: uid, indexes: first...last)
    }

    private func store(_ range: ApplyMark.Range?, at offset: Int) {
        self[offset] = range?.uid.high ?? 0
        self[offset + 8] = range?.uid.low ?? 0
        self[offset + 16] = range?.indexes.lowerBound.rawValue ?? 0
        self[offset + 24] = range?.indexes.upperBound.rawValue ?? 0
    }
}
