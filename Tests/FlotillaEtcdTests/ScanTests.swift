import Flotilla
import NIOCore
import Testing

@testable import FlotillaEtcd

struct ScanTests {
    @Test func `queries that may examine many keys are classified as scans`() {
        let (key, range) = (Tree.KeyRange(Tree.Key("a")), Tree.KeyRange(prefix: [1]))
        let queries: [Tree.Query] = [
            .revision, .page(Tree.Read(key)), .page(Tree.Read(range)),
            .perform(.transaction(Tree.Transaction(if: [.number(range, .version, .equal, 1)], then: []))),
            .changes(Tree.ChangeRequest(from: Tree.Position(revision: 1), in: [key])),
        ]
        #expect(queries.map(\.mayScan) == [false, false, true, true, true])
    }

    @Test func `a Kubernetes-style write is not a scan, but a write that reads a key range is`() {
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
