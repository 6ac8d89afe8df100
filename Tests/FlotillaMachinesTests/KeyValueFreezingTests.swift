import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

/// Takes snapshots at random points while commands continue to be applied, and compares the snapshots with a simple
/// model.
struct KeyValueFreezingTests {
    /// A snapshot that has not been encoded yet, with the model and the log at the time of the snapshot.
    private struct Frozen {
        var snapshot: StateSnapshot
        var model: Model
        var log: [ByteBuffer?]
    }

    @Test("A snapshot ignores later commands and is restored from its chunks and live entries", arguments: [1, 2, 3])
    func freezing(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let runner = Runner()
        var model = Model()
        var frozen: [Frozen] = []
        for step in 0..<3_000 {
            let command = model.randomCommand(putting: (step / 1_000) == 1 ? 10 : 80, &generator)
            let reply = runner.apply(command)
            #expect(reply == model.apply(command, at: runner.index))
            if Int.random(in: 0..<200, using: &generator) == 0 {
                frozen.append(
                    Frozen(snapshot: try #require(runner.machine.snapshot()), model: model, log: runner.log))
            }
            // Encode pending snapshots at random later points, after further commands have been applied.
            if Int.random(in: 0..<300, using: &generator) == 0, let old = frozen.popLast() {
                try check(old, &generator)
            }
        }
        for old in frozen { try check(old, &generator) }
    }

    private func check(_ frozen: Frozen, _ generator: inout SeededGenerator) throws {
        let live = frozen.snapshot.liveIndexes()
        #expect(live == frozen.model.liveIndexes)
        let copy = Runner(try restored(pieces(of: frozen.snapshot)), log: frozen.log)
        // Compact the log, keeping only the entries that the snapshot lists as live.
        copy.cut(keeping: live)
        #expect(copy.listing(prefix: [], limit: 17) == frozen.model.items())
        #expect(copy.ask(.count) == .count(frozen.model.pairs.count))
        // The restored state machine must handle further commands exactly as the model does.
        var model = frozen.model
        for _ in 0..<100 {
            let command = model.randomCommand(putting: 60, &generator)
            let reply = copy.apply(command)
            #expect(reply == model.apply(command, at: copy.index))
        }
        #expect(copy.listing(prefix: [], limit: 0) == model.items())
    }

    @Test("A read returns nil if its entries were compacted meanwhile, and a new look-up succeeds")
    func missingEntries() throws {
        let runner = Runner()
        let key = KeyValue.Key("a")
        _ = runner.put("a", "old")
        _ = runner.put("b", "other")
        let all = KeyValue.Query.list(prefix: [], after: nil, limit: 0)
        guard case .read(let indexes, let then) = runner.lookUp(.get(key)),
            case .read(let page, let thenPage) = runner.lookUp(all)
        else {
            Issue.record("values that are not in the log")
            return
        }
        _ = runner.put("a", "new")
        // The old entry is still in the log, so the read returns the value from the time of the look-up.
        let old = KeyValue.Item(key: key, value: ByteBuffer(string: "old"), index: 1)
        #expect(then(runner.entries(at: indexes)) == .item(old))
        runner.cut(keeping: try #require(runner.machine.snapshot()).liveIndexes())
        #expect(then(runner.entries(at: indexes)) == nil)
        #expect(thenPage(runner.entries(at: page)) == nil)
        #expect(runner.value(of: "a") == "new")
        #expect(runner.listing(prefix: [], limit: 0).map(\.index) == [3, 2])
    }
}
