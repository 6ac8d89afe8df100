import Flotilla
import Foundation

/// The times for which a tree holds up its node, and its memory.
struct MachineAlone {
    private var tree = Tree()
    private var time = LeaderTime(nanosecondsSince1970: 0)

    static func measure(keys: Int) throws {
        var alone = MachineAlone()
        let before = try residentBytes()
        for number in 0..<keys {
            try alone.apply(.perform(put(number * 7_368_787 % keys)))
            // The history is dropped as it goes.
            if number % 1_000 == 0 { alone.time = alone.time.advanced(by: .seconds(4_000)) }
        }
        print("\(keys) keys of 30 bytes with 256 bytes of value")
        if keys == 1_000_000 { print("  memory: \((try residentBytes() - before) / keys) bytes for each") }
        try alone.measureWholeState()
        try alone.measureLongCommands(keys: keys)
    }

    private func measureWholeState() throws {
        var pieces: [ByteBuffer] = []
        try Self.show("snapshot") {
            let snapshot = tree.snapshot()
            while let piece = try snapshot?.next() { pieces.append(piece) }
        }
        var copy = Tree()
        try Self.show("restore") { for piece in pieces { try copy.restore(piece) } }
        try copy.finishRestore()
        Self.show("listing") {
            var next: Tree.Key? = Tree.Key([])
            let context = QueryContext(index: 1, term: 1, machineVersion: 0)
            while let start = next,
                case .page(let page) = tree.answer(.page(Tree.Read(Tree.KeyRange(from: start, to: nil))), at: context)
                    .outcome
            {
                next = page.next
            }
        }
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

    private static func residentBytes() throws -> Int {
        let fields = try String(contentsOfFile: "/proc/self/statm", encoding: .utf8).split(separator: " ")
        return (Int(fields[1]) ?? 0) * Int(getpagesize())
    }
}
