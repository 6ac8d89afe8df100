import FlotillaWire
import Synchronization

/// The verified indexes of segments, within a number of bytes. It does not matter whether their files are open.
///
/// A quarter of the bytes is for outlines, and the rest for whole indexes. Those that were least recently used go first.
final class SegmentIndexCache: Sendable {
    private struct Key: Hashable {
        var uid: ServerUID
        var number: UInt64
    }

    private struct Known {
        var outline: SegmentOutline
        var whole: SegmentIndex?
        var lastUse: UInt64
    }

    private struct State {
        var known: [Key: Known] = [:]
        var outlineBytes = 0
        var wholeBytes = 0
        var uses: UInt64 = 0

        mutating func remove(_ key: Key) {
            dropWhole(key)
            outlineBytes -= known.removeValue(forKey: key)?.outline.byteCount ?? 0
        }

        mutating func dropWhole(_ key: Key) {
            wholeBytes -= known[key]?.whole?.byteCount ?? 0
            known[key]?.whole = nil
        }
    }

    private let outlineLimit: Int
    private let wholeLimit: Int
    private let state = Mutex(State())

    init(bytes: Int) {
        outlineLimit = bytes / 4
        wholeLimit = bytes - outlineLimit
    }

    var byteCount: Int { state.withLock { $0.outlineBytes + $0.wholeBytes } }

    /// The outline of a segment, and its whole index if that is still kept; `nil` if the segment must be verified.
    func find(_ segment: Segment) -> (outline: SegmentOutline, whole: SegmentIndex?)? {
        state.withLock { state in
            guard let place = state.known.index(forKey: Key(uid: segment.uid, number: segment.number)),
                state.known.values[place].outline.header.salt == segment.salt
            else { return nil }
            state.uses += 1
            state.known.values[place].lastUse = state.uses
            return (state.known.values[place].outline, state.known.values[place].whole)
        }
    }

    /// Remembers a file whose whole index was verified.
    func add(_ file: SegmentFile) {
        let outline = SegmentOutline(file)
        let key = Key(uid: file.header.uid, number: file.header.number)
        state.withLock { state in
            state.remove(key)
            state.uses += 1
            state.known[key] = Known(outline: outline, whole: file.index, lastUse: state.uses)
            state.outlineBytes += outline.byteCount
            state.wholeBytes += file.index.byteCount
            guard state.outlineBytes > outlineLimit || state.wholeBytes > wholeLimit else { return }
            // An eighth more than necessary, so that the next segments need no sorting.
            for (key, _) in state.known.map({ ($0.key, $0.value.lastUse) }).sorted(by: { $0.1 < $1.1 }) {
                if state.outlineBytes > outlineLimit - outlineLimit / 8 { state.remove(key) }
                if state.wholeBytes > wholeLimit - wholeLimit / 8 { state.dropWhole(key) }
            }
        }
    }

    /// Forgets segments of a server; all of them for `nil`.
    func forget(_ uid: ServerUID, numbers: [UInt64]?) {
        state.withLock { state in
            let keys = numbers?.map { Key(uid: uid, number: $0) } ?? state.known.keys.filter { $0.uid == uid }
            for key in keys { state.remove(key) }
        }
    }
}
