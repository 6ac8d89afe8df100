import FlotillaWire
import Synchronization

/// A size-limited cache of verified segment indexes. An index stays cached whether or not the segment's file is open.
///
/// A quarter of the capacity is for `SegmentOutline`s, which are compact summaries of indexes, and the rest is for
/// whole indexes. The least recently used items are evicted first.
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

    /// Returns the outline of a segment, and its whole index if that is still cached. Returns `nil` if the segment is
    /// not cached and must be verified again.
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

    /// Caches the outline and the index of a file whose whole index has been verified.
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
            // Evict down to seven eighths of each limit, so that the next few insertions don't have to sort the cache
            // again.
            for (key, _) in state.known.map({ ($0.key, $0.value.lastUse) }).sorted(by: { $0.1 < $1.1 }) {
                if state.outlineBytes > outlineLimit - outlineLimit / 8 { state.remove(key) }
                if state.wholeBytes > wholeLimit - wholeLimit / 8 { state.dropWhole(key) }
            }
        }
    }

    /// Removes the given segments of a member from the cache, or all of the member's segments if `numbers` is `nil`.
    func forget(_ uid: ServerUID, numbers: [UInt64]?) {
        state.withLock { state in
            let keys = numbers?.map { Key(uid: uid, number: $0) } ?? state.known.keys.filter { $0.uid == uid }
            for key in keys { state.remove(key) }
        }
    }
}
