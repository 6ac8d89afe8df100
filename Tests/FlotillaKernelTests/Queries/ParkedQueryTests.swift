import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a watch's query keeps waiting on the node while only unwatched keys change.
@Suite struct ParkedQueryTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let watcher: TestClient

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", machine: "tree", on: [1])
        server = try #require(fleet.server("c", on: 1))
        watcher = fleet.client(of: fleet[1])
    }

    private func watch(waitsForNews: Bool = true) {
        var request = Tree.ChangeRequest(from: Tree.Position(revision: 2), in: [Tree.KeyRange(Tree.Key("mine"))])
        request.waitsForNews = waitsForNews
        watcher.ask(Tree.Query.changes(request), 0..<1, of: server.uid, after: AppliedEntry(index: server.applied.next))
    }

    private func put(_ keys: String...) {
        for key in keys {
            var command = ByteBuffer()
            Tree.Command.perform(.put(Tree.Put(Tree.Key(key), ByteBuffer()))).encode(into: &command)
            fleet.client(of: fleet[1]).submit([command], to: server.uid)
        }
    }

    private func page() throws -> Tree.ChangePage? {
        let outcome = try watcher.results[0].map { try Tree.Reply(wholePiece: $0.reply).outcome }
        return if case .changes(let page)? = outcome { page } else { nil }
    }

    @Test func `a waiting watch query is answered by the first change to its own keys`() throws {
        watch()
        put("a", "b", "c")
        #expect(try page() == nil)
        put("mine")
        #expect(try page()?.changes.map(\.revision) == [5] && fleet[1].kernel.engine.bytesForAnswers == 0)
    }

    @Test func `a waiting watch query without relevant changes is answered after one second`() throws {
        watch()
        put("a")
        fleet.run(milliseconds: 900)
        put("b")
        #expect(try page() == nil)
        fleet.run(milliseconds: 200)
        #expect(try page()?.changes == [] && page()?.wholeRevision == 3)
    }

    @Test func `a watch query from an older client is answered after any new entry`() throws {
        watch(waitsForNews: false)
        put("a")
        #expect(try page()?.wholeRevision == 2)
    }
}
