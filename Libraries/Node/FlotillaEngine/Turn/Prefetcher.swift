import FlotillaMemory
import FlotillaWire

/// Prefetches the state of members into the CPU cache shortly before the engine processes them.
///
/// On a node with many members, each member is visited too seldom to stay in the cache, and its state is spread over
/// about a dozen objects. Following the references between those objects would cause one cache miss after another. The
/// prefetcher therefore records the addresses of the objects, and fetches them in parallel while the engine is still
/// processing the preceding members.
///
/// A recorded address may be stale, which affects only performance.
struct Prefetcher {
    /// A separately prefetched region of a member's state.
    enum Part: Int {
        case slot
        /// The properties of `HostedServer` that every Raft step uses.
        case steps
        /// The leader's replication progress for its followers.
        case progress
        case members
        /// The properties of `HostedServer` that every command uses.
        case commands
        case table
        /// The last batch of the memory table, the free space at the end of that batch, and the batch's newest entries.
        case tail, tailFreeSpace, tailEntries
        case pendingReplies
        case machine
        /// The first of seven regions of the state machine's state.
        case state
    }

    /// An operation that the engine is about to perform on a member, represented as the set of `Part` values that the
    /// operation accesses.
    struct Work {
        fileprivate var parts: UInt32 = 0

        @inline(__always)
        private func with(_ part: Part) -> Work { Work(parts: parts | 1 << UInt32(part.rawValue)) }

        static var step: Work { Work().with(.slot).with(.steps).with(.progress) }
        static var stepAndSend: Work { step.with(.members) }
        /// The regions that a follower accesses to append entries from the leader.
        static var accept: Work { step.with(.commands).with(.table).with(.tail).with(.tailFreeSpace) }
        static var propose: Work { accept.with(.members).with(.pendingReplies).with(.machine) }
        /// The regions that a member accesses to apply entries, assuming that a recent Raft step has loaded the Raft
        /// state.
        static var apply: Work {
            Work(parts: 1 << UInt32(partCount) - 1 << UInt32(Part.state.rawValue))
                .with(.commands).with(.table).with(.tail).with(.tailEntries).with(.machine)
        }
        static var applyAndReply: Work { apply.with(.members).with(.pendingReplies) }
    }

    /// Collects the members that the engine will process next, in order. A list must not escape the closure that
    /// receives it.
    struct List {
        fileprivate let guesses: UnsafeBufferPointer<SIMD4<UInt32>>
        fileprivate let ranges: UnsafeBufferPointer<MemoryRange>
        fileprivate let expected: UnsafeMutableBufferPointer<Expected>
        fileprivate var count = 0

        @inline(__always)
        mutating func add(_ uid: ServerUID, for work: Work) {
            add(slot: SlotGuesses.slot(of: uid, in: guesses), for: work)
        }

        @inline(__always)
        mutating func add(slot: Int, for work: Work) {
            let start = slot &* partCount
            guard start < ranges.count, count < expected.count else { return skip() }
            expected[count] = (UInt32(truncatingIfNeeded: start), work)
            count &+= 1
            let bytes = (32 &- work.parts.leadingZeroBitCount) &* MemoryLayout<MemoryRange>.stride
            MemoryRange(ranges.baseAddress.map { $0 + start }, bytes: bytes).prefetch()
        }

        /// Adds an element that needs no prefetching, so that the list stays aligned with the calls to `advance`.
        @inline(__always)
        mutating func skip() {
            guard count < expected.count else { return }
            expected[count] = (0, Work())
            count &+= 1
        }
    }

    /// An upcoming member: the index of its first element in `ranges`, and the regions to prefetch.
    fileprivate typealias Expected = (start: UInt32, work: Work)

    private static var partCount: Int { Part.state.rawValue + 7 }
    /// The number of members by which prefetching runs ahead of processing.
    private static var distance: Int { 2 }
    private static var listLengthMax: Int { 4_096 }

    /// The address range of each `Part` of each member, with `partCount` consecutive elements for each slot.
    private var ranges: [MemoryRange] = []
    /// The members that the engine will process next. Only the first `count` elements are valid.
    private var expected: [Expected] = []
    private var count = 0
    /// The index of the first element of `expected` that has not been prefetched yet.
    private var next = 0

    /// Records the address range of one region of the member in `slot`.
    @inline(__always)
    mutating func note(_ part: Part, _ range: MemoryRange, slot: Int) {
        let start = slot * Self.partCount
        if start >= ranges.count {
            ranges += repeatElement(MemoryRange(), count: start + Self.partCount - ranges.count)
        }
        ranges[start + part.rawValue] = range
    }

    /// Records the address ranges of the state machine of the member in `slot`. Only the first seven ranges are used.
    mutating func note(state: [MemoryRange], slot: Int) {
        note(.state, MemoryRange(), slot: slot)
        let positions = slot * Self.partCount + Part.state.rawValue..<(slot + 1) * Self.partCount
        for (offset, position) in positions.enumerated() {
            ranges[position] = offset < state.count ? state[offset] : MemoryRange()
        }
    }

    /// Replaces the list of upcoming members with the members that `fill` adds.
    @inline(__always)
    mutating func expect(by guesses: SlotGuesses, _ fill: (inout List) -> Void) {
        if expected.isEmpty { expected = Array(repeating: (0, Work()), count: Self.listLengthMax) }
        next = 0
        count = guesses.groups.withUnsafeBufferPointer { [ranges] guesses in
            ranges.withUnsafeBufferPointer { ranges in
                expected.withUnsafeMutableBufferPointer { expected in
                    var list = List(guesses: guesses, ranges: ranges, expected: expected)
                    fill(&list)
                    return list.count
                }
            }
        }
    }

    /// Prefetches the next upcoming member. The engine calls this method before it processes each element of the list.
    @inline(__always)
    mutating func advance() { if next < count { fetchAhead() } }

    private mutating func fetchAhead() {
        let end = min(next == 0 ? Self.distance + 1 : next + 1, count)
        while next < end {
            let start = Int(expected[next].start)
            var parts = expected[next].work.parts
            while parts != 0 {
                ranges[start &+ parts.trailingZeroBitCount].prefetch()
                parts &= parts &- 1
            }
            next += 1
        }
    }
}
