import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Compares a tree under random commands with a model that stores a complete copy of all keys for each revision.
struct TreeModelTests {
    private struct Model {
        var tables: [[Tree.Key: Tree.Item]] = [[:], [:]]
        var revision: Int64 { Int64(tables.count - 1) }

        func items(_ range: Tree.KeyRange, at revision: Int64) -> [Tree.Item] {
            tables[Int(revision)].values.filter { range.contains($0.key) }.sorted { $0.key < $1.key }
        }

        mutating func put(_ key: Tree.Key, _ value: ByteBuffer, _ lifetime: Tree.Lifetime) {
            var table = tables[Int(revision)]
            if case .whileExists(let owner) = lifetime, owner.key == key || table[owner.key] == nil { return }
            table[key] = Tree.Item(
                key: key, value: value, version: (table[key]?.version ?? 0) + 1,
                createRevision: table[key]?.createRevision ?? revision + 1, revision: revision + 1, lifetime: lifetime)
            tables.append(table)
        }

        mutating func delete(where isGone: (Tree.Item) -> Bool) {
            var table = tables[Int(revision)].filter { !isGone($0.value) }
            func isOrphan(_ item: Tree.Item) -> Bool {
                if case .whileExists(let owner) = item.lifetime { table[owner.key] == nil } else { false }
            }
            while let orphan = table.values.first(where: isOrphan) { table[orphan.key] = nil }
            if table.count < tables[Int(revision)].count { tables.append(table) }
        }
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `the tree agrees with the model, and with a tree that never restarts`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let (runner, twin, lease) = (TreeRunner(), TreeRunner(), Tree.Lease(id: -7))
        var (model, oldest) = (Model(), Int64(1))
        func number(_ limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }
        func send(_ command: Tree.Command) throws { #expect(try runner.send(command) == twin.send(command)) }
        try send(.grant(lease, seconds: 100_000))
        for step in 0..<1_000 {
            let (key, other) = (Tree.Key("/\(number(seed % 2 == 0 ? 8 : 300))"), Tree.Key("/\(number(40))"))
            let range = number(2) == 0 ? Tree.KeyRange(prefix: other.bytes) : Tree.KeyRange(key)
            let past = oldest + Int64(number(Int(model.revision - oldest) + 1))
            let lifetime = [Tree.Lifetime.forever, .forever, .lease(lease), .whileExists(TreePath(key: other))][
                number(4)]
            let value = ByteBuffer(integer: step)
            let put = Tree.Operation.put(Tree.Put(key, value, lifetime: lifetime))
            switch number(100) {
            case 0..<2: try runner.restart()
            case 2:
                try send(.compact(past))
                oldest = past
            case 3..<6: for each in [runner, twin] { try each.pass(seconds: 4) }
            case 6:
                try send(.revoke(lease))
                try send(.grant(lease, seconds: 100_000))
                model.delete { $0.lifetime == .lease(lease) }
            case 7..<17:
                try send(.perform(.remove(range)))
                model.delete { range.contains($0.key) }
            case 17..<21:
                try send(.perform(.transaction(Tree.Transaction(if: [.unchanged(range, since: past)], then: [put]))))
                let before = model.items(range, at: past)
                if (past...model.revision).allSatisfy({ model.items(range, at: $0) == before }) {
                    model.put(key, value, lifetime)
                }
            case 21..<30: try compare(runner, model, number(3) == 0 ? .all : range, at: past)
            default:
                try send(.perform(put))
                model.put(key, value, lifetime)
            }
            try #require(runner.tree.revision == model.revision, "step \(step)")
        }
        #expect(try pieces(of: runner.tree.snapshot()) == pieces(of: twin.tree.snapshot()))
    }

    private func compare(_ runner: TreeRunner, _ model: Model, _ range: Tree.KeyRange, at past: Int64) throws {
        let items = model.items(range, at: past)
        #expect(try runner.items(Tree.Read(range, at: past)) == items)
        #expect(try runner.pages(Tree.Read(range, .count, at: past)).map(\.count) == [items.count])
        var table = model.tables[Int(past)].filter { range.contains($0.key) }
        for change in try runner.changes(from: past + 1, in: range, limit: 7) {
            #expect(change.old == table[change.key] && change.new == model.tables[Int(change.revision)][change.key])
            table[change.key] = change.new
        }
        #expect(table.values.sorted { $0.key < $1.key } == model.items(range, at: model.revision))
    }

    @Test func `a deep SharedTree matches a Set, and its copies are unaffected by later changes`() {
        struct Number: SharedTreeElement { let key: Int }
        var random = SeededGenerator(seed: 1)
        var (tree, set) = (SharedTree<Number>(), Set<Int>())
        var copies: [(SharedTree<Number>, Set<Int>)] = []
        for isGrowing in [true, false] {
            for key in (0..<6_000).shuffled(using: &random) {
                if isGrowing { tree.put(Number(key: key)) } else { tree.remove(key) }
                set.formSymmetricDifference([key])
                if set.count % 1_000 == 0 { copies.append((tree, set)) }
            }
        }
        for (tree, set) in copies {
            var found: [Int] = []
            tree.visit(from: 100, to: 5_000) {
                found.append($0.key)
                return true
            }
            #expect(found == set.filter((100..<5_000).contains).sorted())
            #expect(tree.count(below: 3_000) == set.count { $0 < 3_000 } && tree.first?.key == set.min())
        }
    }
}
