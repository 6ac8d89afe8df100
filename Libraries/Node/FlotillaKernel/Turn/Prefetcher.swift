import FlotillaMemory
import FlotillaWire

/// Fetches the state of servers into the processor's cache shortly before the kernel works on them.
///
/// With many servers, each is visited too seldom to stay in the cache, and its state is spread over a dozen objects.
/// Following the references from one to the next would wait for memory each time. So the prefetcher notes where these
/// objects are, and fetches them all at once while the kernel is still busy with the servers before.
///
/// The notes may be out of date. That only costs time.
struct Prefetcher {
    /// A part of a server's state.
    enum Part: Int {
        case slot
        /// What `HostedServer` has for each step of the consensus.
        case steps
        /// What a leader knows of its followers.
        case progress
        case members
        /// What `HostedServer` has for each command.
        case commands
        case table
        /// The last batch of the memory table, the room at its end, and its newest entries.
        case tail, tailFreeSpace, tailEntries
        case pendingReplies
        case machine
        /// The first of seven parts of the machine's state.
        case state
    }

    /// What the kernel is going to do with a server, as the set of the parts that this needs.
    struct Work {
        fileprivate var parts: UInt32 = 0

        @inline(__always)
        private func with(_ part: Part) -> Work { Work(parts: parts | 1 << UInt32(part.rawValue)) }

        static var step: Work { Work().with(.slot).with(.steps).with(.progress) }
        static var stepAndSend: Work { step.with(.members) }
        /// Appending entries from the leader.
        static var accept: Work { step.with(.commands).with(.table).with(.tail).with(.tailFreeSpace) }
        static var propose: Work { accept.with(.members).with(.pendingReplies).with(.machine) }
        /// Applying entries, soon after a step.
        static var apply: Work {
            Work(parts: 1 << UInt32(partCount) - 1 << UInt32(Part.state.rawValue))
                .with(.commands).with(.table).with(.tail).with(.tailEntries).with(.machine)
        }
        static var applyAndReply: Work { apply.with(.members).with(.pendingReplies) }
    }

    /// Collects the servers that are expected, in order. It must not outlive the call that it is passed to.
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

        /// Adds work that needs nothing.
        @inline(__always)
        mutating func skip() {
            guard count < expected.count else { return }
            expected[count] = (0, Work())
            count &+= 1
        }
    }

    /// The position of a server's first range, and which of its ranges are needed.
    fileprivate typealias Expected = (start: UInt32, work: Work)

    private static var partCount: Int { Part.state.rawValue + 7 }
    /// How many servers ahead it fetches.
    private static var distance: Int { 2 }
    private static var listLengthMax: Int { 4_096 }

    /// The range of each part of each server, by slot.
    private var ranges: [MemoryRange] = []
    /// The list. Only the first `count` elements are valid.
    private var expected: [Expected] = []
    private var count = 0
    /// The first of them that was not fetched yet.
    private var next = 0

    /// Notes where a part of a server is.
    @inline(__always)
    mutating func note(_ part: Part, _ range: MemoryRange, slot: Int) {
        let start = slot * Self.partCount
        if start >= ranges.count {
            ranges += repeatElement(MemoryRange(), count: start + Self.partCount - ranges.count)
        }
        ranges[start + part.rawValue] = range
    }

    /// Notes where the state of a server's machine is. Ranges beyond the seventh are ignored.
    mutating func note(state: [MemoryRange], slot: Int) {
        note(.state, MemoryRange(), slot: slot)
        let positions = slot * Self.partCount + Part.state.rawValue..<(slot + 1) * Self.partCount
        for (offset, position) in positions.enumerated() {
            ranges[position] = offset < state.count ? state[offset] : MemoryRange()
        }
    }

    /// Replaces the list of expected servers.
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

    /// Called before the work for each element of the list.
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
