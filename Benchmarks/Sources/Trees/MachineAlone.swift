import Flotilla
import Foundation

/// Benchmarks the tree state machine without a node. Measures the tree's memory use, and the duration of long
/// operations that would block a node.
struct MachineAlone {
    private var tree = Tree()
    private var time = LeaderTime(nanosecondsSince1970: 0)

    static func measure(keys: Int) throws {
        var alone = MachineAlone()
        let before = try residentBytes()
        for number in 0..<keys {
            try alone.apply(.perform(put(number * 7_368_787 % keys)))
            // Advance the clock, so that the tree discards its history while it is being filled.
            if number % 1_000 == 0 { alone.time = alone.time.advanced(by: .seconds(4_000)) }
        }
        print("\(keys) keys of 30 bytes with 256 bytes of value")
        if keys == 1_000_000 { print("  memory: \((try residentBytes() - before) / keys) bytes for each") }
        try alone.measureWholeState()
        try alone.measureLongCommands(keys: keys)
    }

    /// Times a snapshot, a restore and a full listing. Each snapshot chunk and page is discarded after use, as in a
    /// node.
    private func measureWholeState() throws {
        let clock = ContinuousClock()
        try Self.showMedian("snapshot") { try clock.measure { try forEachPiece { _ in } } }
        try Self.showMedian("restore") {
            var (copy, time) = (Tree(), Duration.zero)
            try forEachPiece { piece in time += try clock.measure { try copy.restore(piece) } }
            try copy.finishRestore()
            return time
        }
        try Self.showMedian("listing") {
            var (next, time) = (Optional(Tree.Key([])), Duration.zero)
            let context = QueryContext(index: 1, term: 1, machineVersion: 0)
            while let start = next {
                var (query, answer) = (ByteBuffer(), ByteBuffer())
                Tree.Query.page(Tree.Read(Tree.KeyRange(from: start, to: nil))).encode(into: &query)
                time += try clock.measure { _ = try tree.answerQuery(query, at: context, into: &answer) }
                var reader = WireReader(answer)
                guard case .page(let page) = try Tree.Answer(from: &reader).outcome else {
                    throw WireError(.malformed, "the answer is no page")
                }
                next = page.next
            }
            return time
        }
    }

    private func forEachPiece(_ body: (ByteBuffer) throws -> Void) throws {
        let snapshot = tree.snapshot()
        while let piece = try snapshot?.next() { try body(piece) }
    }

    private mutating func measureLongCommands(keys: Int) throws {
        let puts = (0..<Tree.Limits.operations).map { Self.put($0 * 7_919 % keys) }
        try Self.show("\(puts.count) scattered puts") {
            try apply(.perform(.transaction(Tree.Transaction(then: puts))))
        }
        let delete = Tree.Delete(Tree.KeyRange(prefix: []), limit: 100_000)
        try Self.show("delete of 100,000") { try apply(.perform(.delete(delete))) }
        let lease = Tree.Lease(id: 1)
        try apply(.grant(lease, seconds: 60))
        for number in 0..<100_000 { try apply(.perform(Self.put(number, .lease(lease)))) }
        try Self.show("end of a lease with 100,000") { try apply(.revoke(lease)) }
    }

    private mutating func apply(_ command: Tree.Command) throws {
        var effects = Effects()
        let context = ApplyContext(index: 1, term: 1, time: time, machineVersion: 0)
        if case .refused(let refusal) = tree.apply(command, at: context, effects: &effects).outcome { throw refusal }
    }

    private static func put(_ number: Int, _ lifetime: Tree.Lifetime = .forever) -> Tree.Operation {
        .put(Tree.Put(Tree.Key("/registry/pods/shop/\(1_000_000_000 + number)"), Trees.value, lifetime: lifetime))
    }

    private static func show(_ name: String, _ work: () throws -> Void) rethrows {
        print("  \(name): \(try ContinuousClock().measure(work).text)")
    }

    private static func showMedian(_ name: String, _ time: () throws -> Duration) rethrows {
        print("  \(name): \(try (0..<5).map { _ in try time() }.sorted()[2].text)")
    }

    private static func residentBytes() throws -> Int {
        let fields = try String(contentsOfFile: "/proc/self/statm", encoding: .utf8).split(separator: " ")
        return (Int(fields[1]) ?? 0) * Int(getpagesize())
    }
}
