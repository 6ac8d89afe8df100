import FlotillaWire
import NIOCore
import Testing

struct RosterTests {
    private func row(_ mark: NodeMark, _ count: UInt64) -> Roster.Node {
        Sample.changed(Sample.row(1)) { ($0.mark, $0.markCount) = (mark, count) }
    }

    /// Returns a random copy of a roster row. The address, zone and offered level depend only on the incarnation, as
    /// for a real node.
    private func randomRow(_ generator: inout SeededGenerator) -> Roster.Node {
        var row = Sample.row(generator.pick([1, 2, 3]))
        let start: UInt64 = generator.pick([0, 1, 2, 3])
        (row.incarnation, row.address) = (Incarnation(start), NodeAddress(host: "host", port: UInt16(start)))
        if start > 0, generator.pick([true, false]) {
            (row.zone, row.offeredLevel) = ("zone \(start)", FormatLevel(UInt8(start % 2)))
        }
        (row.isUsed, row.level) = (generator.pick([true, false]), generator.pick([.original, .moves]))
        (row.mark, row.markCount) = (generator.pick(NodeMark.allCases), generator.pick([0, 1, 2]))
        return row
    }

    @Test func `merging roster rows is commutative and idempotent`() {
        var generator = SeededGenerator(seed: 5)
        for _ in 0..<300 {
            let rows = (0..<8).map { _ in randomRow(&generator) }
            var merged = Roster(rows)
            let shuffled = rows.shuffled(using: &generator)
            var halves = Roster(Array(shuffled[..<4]))
            halves.merge(Roster(Array(shuffled[4...])))
            #expect(halves == merged && merged.nodes.map(\.id) == Set(rows.map(\.id)).sorted())
            for row in rows { #expect(merged.merge(row) == nil) }
        }
    }

    @Test func `the node mark with the higher count wins, then the higher mark, and forgotten is final`() {
        #expect(Roster([row(.replaced, 1), row(.active, 2)]).nodes.map(\.mark) == [.active])
        #expect(Roster([row(.empty, 2), row(.leaving, 2)]).nodes.map(\.mark) == [.empty])
        #expect(Roster([row(.forgotten, 0), row(.active, 9)]).nodes.map(\.mark) == [.forgotten])
    }

    @Test func `a full roster accepts changes to existing rows, but no new rows`() {
        var roster = Roster(
            (1...UInt64(Limits.rosterNodes)).map { number in
                Sample.changed(Sample.row(1)) { $0.id = NodeID(high: 1, low: number) }
            })
        #expect(roster.merge(Sample.row(1)) == nil && roster.nodes.count == Limits.rosterNodes)
        let used = Sample.changed(roster.nodes[7]) { $0.isUsed = true }
        #expect(roster.merge(used) == used)
    }

    @Test func `a roster row with the longest name, host and zone round-trips`() throws {
        var row = Sample.row(1)
        row.name = try NodeName(String(repeating: "n", count: Limits.nameBytes))
        row.address = NodeAddress(host: String(repeating: "h", count: Limits.nameBytes), port: 1)
        row.zone = String(repeating: "z", count: Limits.nameBytes)
        var buffer = ByteBuffer()
        Roster([row]).encode(into: &buffer)
        var reader = WireReader(buffer)
        #expect(try Roster(from: &reader).nodes == [row])
    }
}
