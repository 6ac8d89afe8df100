import EtcdMessages
import Flotilla
import Foundation
import NIOCore
import SwiftProtobuf
import Testing

@testable import FlotillaEtcd
@testable import FlotillaMachines

struct AnswerTests {
    private let cache = EventCache()

    private func item(_ key: String, revision: Int64, bytes: Int = 1) -> Tree.Item {
        Tree.Item(
            key: Tree.Key(key), value: ByteBuffer(repeating: 1, count: bytes), version: 1, createRevision: revision,
            revision: revision, lifetime: .forever)
    }

    private func reply(with items: [Tree.Item]) -> ByteBuffer {
        var bytes = ByteBuffer()
        Tree.Reply(revision: 9, compactedRevision: 0, outcome: .page(Tree.Page(items: items))).encode(into: &bytes)
        return bytes
    }

    private func add(
        _ puts: [(Int64, UInt32)], next: (Int64, UInt32), bytes: Int = 1, to events: inout WatchMessageBuilder
    ) throws -> [WatchResponse] {
        let changes = puts.map {
            Tree.Change(
                key: Tree.Key("k"), position: Tree.Position(revision: $0, place: $1), cause: .put,
                new: item("k", revision: $0, bytes: bytes))
        }
        let page = Tree.ChangePage(changes: changes, next: Tree.Position(revision: next.0, place: next.1))
        return try events.add(page, cache: cache) { revision in .with { $0.revision = revision } }
            .map { try WatchResponse(serializedBytes: $0) }
    }

    @Test func `watch events are held back until their revision is complete`() throws {
        var events = WatchMessageBuilder(id: 7, WatchCreateRequest(), compactedRevision: 0)
        #expect(try add([(2, 0), (3, 0)], next: (3, 1), to: &events).map { $0.events.map(\.kv.modRevision) } == [[2]])
        #expect(try add([(3, 1)], next: (3, 2), to: &events).isEmpty)
        #expect(try add([], next: (4, 0), to: &events).map { $0.events.map(\.kv.modRevision) } == [[3, 3]])
        #expect(events.waitingBytes == 0)
    }

    @Test(arguments: [true, false]) func `a watch fragments a large revision only on request`(isCut: Bool) throws {
        var events = WatchMessageBuilder(id: 7, .with { $0.fragment = isCut }, compactedRevision: 0)
        let messages = try add((0..<5).map { (2, $0) }, next: (3, 0), bytes: 900_000, to: &events)
        #expect(messages.map(\.events.count) == (isCut ? [2, 2, 1] : [5]))
        #expect(messages.map(\.fragment) == (isCut ? [true, true, false] : [false]))
        #expect(messages.allSatisfy { $0.watchID == 7 && $0.header.revision == 2 })
    }

    @Test(arguments: [0, 1, 127, 128, 16_383, 16_384, Int64.max, -1, .min])
    func `AnswerWriter produces the same bytes as the generated protobuf types`(number: Int64) throws {
        var stored = item("k", revision: number, bytes: Int(number & 0xffff))
        stored.lifetime = .lease(Tree.Lease(id: number))
        let pair = Pair.with {
            ($0.key, $0.value) = (Data("k".utf8), Data(stored.value.readableBytesView))
            ($0.version, $0.createRevision, $0.modRevision, $0.lease) = (1, number, number, number)
        }
        let header = ResponseHeader.with {
            ($0.clusterID, $0.memberID, $0.revision, $0.raftTerm) = (.max, UInt64(bitPattern: number), 9, 2)
        }
        var writer = AnswerWriter()
        let outcomes: [Tree.Outcome] = [
            .page(Tree.Page(count: 5)), .page(Tree.Page(items: [stored], isCut: true)),
            .transaction(succeeded: false, [.stored(previous: stored)]), .deleted(count: 1, previous: [stored]),
        ]
        try writer.write(.transaction(succeeded: true, outcomes), header: header)
        let range = RangeResponse.with { ($0.header, $0.kvs, $0.more, $0.count) = (.inner(8), [pair], true, 5) }
        let put = ResponseOp.with { ($0.responsePut.header, $0.responsePut.prevKv) = (.inner(9), pair) }
        let nested = TxnResponse.with { ($0.header, $0.responses) = (ResponseHeader(), [put]) }
        let delete = DeleteRangeResponse.with { ($0.header, $0.deleted, $0.prevKvs) = (.inner(9), 1, [pair]) }
        let expected = TxnResponse.with {
            ($0.header, $0.succeeded) = (header, true)
            $0.responses = [
                .with { $0.responseRange = range }, .with { $0.responseTxn = nested },
                .with { $0.responseDeleteRange = delete },
            ]
        }
        #expect(try Encoded(buffer: writer.bytes) == expected.encoded())
    }

    @Test(arguments: [(0, 9), (4, 4)] as [(Int64, Int64)])
    func `a prefetched key count is used only if complete and of that revision`(asked: Int64, counted: Int64) throws {
        #expect(EarlyCount(for: Tree.Read(Tree.KeyRange(prefix: []), at: asked)) == nil)
        let count = try #require(EarlyCount(for: Tree.Read(Tree.KeyRange(prefix: []), at: asked, limit: 3)))
        var page = Tree.Page(count: 7, next: Tree.Key("k"))
        count.note(Tree.Reply(revision: 9, compactedRevision: 0, outcome: .page(page)))
        #expect(count.keys(at: counted) == nil)
        page.next = nil
        count.note(Tree.Reply(revision: 9, compactedRevision: 0, outcome: .page(page)))
        #expect([counted - 1, counted, counted + 1].map { count.keys(at: $0) } == [nil, 7, nil])
    }

    @Test func `encoded and decoded items give the same key-value pairs, and a truncated reply is rejected`() throws {
        let lifetimes: [Tree.Lifetime] = [.whileExists("/owner"), .seconds(5), .lease(Tree.Lease(id: -3)), .forever]
        let items = lifetimes.map {
            Tree.Item(
                key: Tree.Key("key"), value: ByteBuffer(string: "value"), version: 2, createRevision: 3, revision: 4,
                lifetime: $0)
        }
        let bytes = reply(with: items)
        var (encoded, decoded) = (AnswerWriter(), AnswerWriter())
        try encoded.write(pairs: 3, of: Tree.LazyReply(bytes))
        decoded.write(pairs: items.prefix(3))
        #expect(encoded.bytes == decoded.bytes)
        for length in 0..<bytes.readableBytes {
            let cut = try #require(bytes.getSlice(at: 0, length: length))
            #expect(throws: WireError.self) { try Tree.LazyReply(cut) }
        }
    }

    @Test func `a sorted range with a limit keeps only the top items of its pages in memory`() throws {
        var read = Tree.Read(Tree.KeyRange(prefix: []), limit: 3)
        read.order = Tree.Order(by: .revision, isDescending: true)
        var pairs = RangePairs(for: read)
        for number in 100..<200 {
            try pairs.add(Tree.LazyReply(reply(with: [item("\(number)", revision: Int64(number % 50))])))
            #expect(pairs.byteCount < 1_000)
        }
        let response = try RangeResponse(
            serializedBytes: Encoded(buffer: pairs.finish(header: ResponseHeader(), count: 100)))
        #expect(response.kvs.map { String(decoding: $0.key, as: UTF8.self) } == ["149", "199", "148"] && response.more)
    }
}
