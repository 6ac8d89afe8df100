import Flotilla
import NIOCore
import NIOPosix
import Testing

@testable import FlotillaEtcd

struct TurnsTests {
    @Test func `a turn passes on when its work ends or takes too long`() async throws {
        let turns = Turns(1, longest: .seconds(1), on: MultiThreadedEventLoopGroup.singleton.next())
        let start = ContinuousClock.now
        let second = try await turns.take {
            let cancelled = Task { try await turns.take { try Task.checkCancellation() } }
            cancelled.cancel()
            _ = await cancelled.result
            return try await turns.take { ContinuousClock.now }
        }
        #expect(second - start >= .seconds(1))
        #expect(try await turns.take(within: .zero) { 1 } == 1)
    }

    @Test func `a wait for a turn has an end`() async {
        let turns = Turns(0, on: MultiThreadedEventLoopGroup.singleton.next())
        await #expect(throws: FlotillaError.self) { try await turns.take(within: .zero) {} }
    }

    @Test func `each query that may scan needs a turn`() {
        let (key, range) = (Tree.KeyRange(Tree.Key("a")), Tree.KeyRange(prefix: [1]))
        let queries: [Tree.Query] = [
            .revision, .page(Tree.Read(key)), .page(Tree.Read(range)),
            .perform(.transaction(Tree.Transaction(if: [.number(range, .version, .equal, 1)], then: []))),
            .changes(Tree.ChangeRequest(from: Tree.Position(revision: 1), in: [key])),
        ]
        #expect(queries.map(\.mayScan) == [false, false, true, true, true])
    }

    @Test func `a write of Kubernetes is no scan, and a write with a range is one`() {
        let key = Tree.KeyRange(Tree.Key("a"))
        let commands = [key, Tree.KeyRange(prefix: [1])].map { range in
            let reads: [Tree.Operation] = [.read(Tree.Read(range, .count)), .read(Tree.Read(range))]
            let put = Tree.Operation.put(Tree.Put(key.start, ByteBuffer()))
            let transaction = Tree.Transaction(if: [.number(key, .revision, .equal, 1)], then: [put], else: reads)
            return Tree.Command.perform(.transaction(transaction))
        }
        #expect(commands.map(\.mayScan) == [false, true])
    }
}
