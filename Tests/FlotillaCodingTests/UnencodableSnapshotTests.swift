import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests snapshots of state machines that adopt `StateMachine` directly and put `Codable` values into their snapshots.
@Suite struct UnencodableSnapshotTests {
    private struct Post: FlotillaCodable {
        var replies: [Post] = []
    }

    private struct Forum: StateMachine {
        var thread = Post()
        var encodesWhenFrozen = false

        init(configuration: MachineConfiguration) {}

        init(depth: Int, encodesWhenFrozen: Bool) {
            thread = (0..<depth).reduce(Post()) { inner, _ in Post(replies: [inner]) }
            self.encodesWhenFrozen = encodesWhenFrozen
        }

        func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Int, at context: QueryContext) -> Int { query }

        func snapshot() -> StateSnapshot? {
            guard encodesWhenFrozen else { return StateSnapshot(of: thread) }
            var piece = ByteBuffer()
            thread.encode(into: &piece)
            return StateSnapshot(from: [piece]) { $0.popLast() }
        }
    }

    @Test(arguments: [false, true])
    func `a value that cannot be encoded fails the snapshot`(encodesWhenFrozen: Bool) throws {
        let shallow = try #require(MachineHost(Forum(depth: 3, encodesWhenFrozen: encodesWhenFrozen)).freeze())
        #expect(try Post(wholePiece: #require(try shallow.next())).replies.count == 1)

        let deep = try #require(MachineHost(Forum(depth: 40, encodesWhenFrozen: encodesWhenFrozen)).freeze())
        let error = #expect(throws: (any Error).self) { try deep.next() }
        #expect(String(describing: error).contains("64 levels"))
    }
}
