import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

struct TreeTransactionTests {
    private let runner = TreeRunner()

    @Test func `conditions see the state before the transaction, and reads see its earlier writes`() throws {
        let nested = Tree.Transaction(if: [.number(.key("a"), .version, .equal, 0)], then: [.put("b", "2")])
        let parts = try runner.run(.put("a", "1"), .transaction(nested), .read(Tree.Read(.all))).parts
        #expect(parts?.last?.page?.items.map(\.revision) == [2, 2])
        #expect(try runner.run().parts == [] && runner.tree.revision == 2)
        #expect(try runner.run(.put("c", ""), .read(Tree.Read(.all, at: 3))).reason == .futureRevision)
        #expect(try runner.run(.read(Tree.Read(.all, at: -1))).reason == .compacted)
        #expect(try runner.run(if: [.value(.key("x"), .notEqual, ByteBuffer(string: "1"))]).parts == nil)
        #expect(try runner.run(if: [.value(.all, .greater, ByteBuffer(string: "0"))]).parts == [])
        #expect(try runner.run(if: [.value(.all, .less, ByteBuffer(string: "2"))]).parts == nil)
    }

    @Test func `duplicate writes are rejected, except across branches or after an unbounded delete`() throws {
        #expect(try runner.run(.put("a", ""), .put("a", "")).reason == .duplicateKey)
        #expect(try runner.run(.put("a", ""), .remove(Tree.KeyRange(prefix: [97]))).reason == .duplicateKey)
        #expect(
            try runner.run(.transaction(Tree.Transaction(then: [.put("a", "")], else: [.put("a", "")]))).reason == nil)
        try runner.run(.remove(.all), .put("a", "new"))
        try runner.restart()
        #expect(try runner.changes(from: 3).map(\.cause) == [.deleted, .put])
        #expect(try runner.items().map(\.version) == [1])
    }

    @Test func `a rejected transaction changes nothing, even if it fails after a write`() throws {
        for number in 0..<9 { try runner.put("\(number)", String(repeating: "x", count: 1 << 20)) }
        let before = try pieces(of: runner.tree.snapshot())
        #expect(try runner.run(.put("a", ""), .read(Tree.Read(.all))).reason == .tooLarge)
        #expect(try runner.run(.put("a", ""), .delete(Tree.Delete(.all, wantsPrevious: true))).reason == .tooLarge)
        #expect(try runner.run(.put("a", ""), .put("b", "", .whileExists("/none"))).reason == .ownerNotFound)
        #expect(try runner.run(.put("a", ""), .put("b", "", .lease(Tree.Lease(id: 1)))).reason == .leaseNotFound)
        #expect(try runner.run(.put("a", ""), .put("b", "", nil)).reason == .keyNotFound)
        #expect(try runner.put("a", String(repeating: "x", count: Tree.Limits.valueBytes + 1)).reason == .tooLarge)
        #expect(try runner.ask(.perform(.put("a", ""))).outcome.reason == .invalid)
        #expect(try pieces(of: runner.tree.snapshot()) == before)
        #expect(try runner.pages(Tree.Read(.all)).count == 9)
    }

    @Test func `a page ends with the key at which its data reaches 1 MiB`() throws {
        for number in 1_000..<1_600 { try runner.put("\(number)", String(repeating: "x", count: 2_044)) }
        #expect(try runner.pages(Tree.Read(.all)).map(\.count) == [512, 88])
    }

    @Test func `a read applies its filters and sort order before its limit`() throws {
        for key in ["c", "a", "d", "b"] { try runner.put(key) }
        var read = Tree.Read(.all, limit: 2)
        read.order = Tree.Order(by: .createRevision, isDescending: true)
        read.revisions = 0...4
        #expect(try runner.keys(read) == ["d", "a"] && runner.pages(read)[0].isCut)
        #expect(try !runner.pages(Tree.Read(.all, limit: 4))[0].isCut)
    }

    @Test func `a corrupted command is rejected or leaves a state that can be restored`() throws {
        var read = Tree.Read(.all, limit: 1)
        (read.pattern, read.branchOffset) = ("/*/b/**", 1)
        let transaction = Tree.Transaction(
            if: [.unchanged(.key("z"), since: 1)],
            then: [.put("/a/b", "1", .seconds(9)), .read(read), .remove(.key("c"))])
        let commands: [Tree.Command] = [
            .perform(.transaction(transaction)), .grant(Tree.Lease(id: 1), seconds: 5), .compact(2), .raiseRevision(9),
        ]
        for bytes in commands.map({ encoded($0) }) {
            for offset in 0..<bytes.readableBytes {
                for byte in [0, 1, 127, 255] as [UInt8] {
                    var corrupted = bytes
                    corrupted.setInteger(byte, at: offset)
                    if let command = try? Tree.Command(wholePiece: corrupted) { try runner.send(command) }
                }
            }
            try runner.restart()
        }
        let deep = (0...Tree.Limits.depth).reduce(Tree.Operation.put("a", "")) { inner, _ in
            .transaction(Tree.Transaction(then: [inner]))
        }
        #expect(throws: WireError.self) { try runner.send(.perform(deep)) }
    }
}
