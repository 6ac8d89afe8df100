import EtcdFile
import EtcdMessages
import Flotilla
import FlotillaCommandLine
import Foundation
import Logging
import NIOCore
import NIOPosix
import SwiftProtobuf
import Synchronization

/// Serves `Maintenance/Snapshot`. The whole store is read before the first response, so that a slow client cannot lose
/// a race with compaction.
extension Call {
    private static let chunkBytes = 32 << 10
    /// A client that stops reading for this long loses its snapshot, because the tenant's next snapshot must wait.
    private static let stallLimit = Duration.seconds(60)
    private static let allKeys = Tree.KeyRange(from: Tree.Key([0]), to: nil)

    func snapshot(_ requests: RequestStream, send: @escaping Method.Send) async throws {
        _ = try await requests.only()
        do {
            try await link.snapshots.withPermit(within: .seconds(600)) {
                let view = try await view()
                try await deliver(await collect(view), at: view.revision, send: send)
            }
        } catch let refusal as Tree.Refusal where refusal.reason == .compacted {
            throw EtcdError(
                .outOfRange,
                "the store was compacted while the snapshot was taken; try again, or increase its history-bytes")
        } catch let error where error is EtcdFileError || error is ControlFailure {
            throw EtcdError(.resourceExhausted, "the gateway needs temporary disk space for the snapshot: \(error)")
        }
    }

    /// The state that a snapshot contains.
    private struct View {
        let revision: Int64
        /// The applied index of a surviving member, if the store has no leader.
        var survivorIndex: LogIndex?
    }

    /// Returns the leader's state, or else a surviving member's, because a snapshot is how an operator rescues that data.
    private func view() async throws -> View {
        do { return View(revision: try await link.ask(.revision).answer.revision) } catch let error as FlotillaError
            where error.isOutage
        {
            let answer = try await link.askSurvivor(.revision, after: .zero)
            caller.tenant.logger.warning(
                "saving a snapshot from a surviving member, which may lack the last writes: \(error.message)")
            return View(revision: try answer.answer.revision, survivorIndex: answer.source.index)
        }
    }

    private func ask(_ query: Tree.Query, in view: View) async throws -> Tree.LazyReply {
        if let index = view.survivorIndex { return try await link.askSurvivor(query, after: index).reply }
        if case .page(let read) = query { return try await link.readPast(read).reply }
        return try await link.ask(query).reply
    }

    private func collect(_ view: View) async throws -> EtcdSnapshotStream {
        let revision = view.revision
        let changeCount = try await visitChanges(in: view) { _ in }
        let count = changeCount + (try await countKeys(in: view))
        try reserve(count * EtcdSnapshotWriter.recordBytes)
        let writer = try await NIOThreadPool.singleton.runIfActive {
            let directory = NSTemporaryDirectory()
            let file = PlainFile(empty: try UnnamedFile.open(in: directory), name: "a file in \(directory)")
            return Blocking(EtcdSnapshotWriter(revision: revision, recordCount: count, file: file))
        }
        _ = try await visitChanges(in: view) { changes in
            try await writer.run { writer in
                for change in changes {
                    if let item = change.new {
                        try writer.add(KeyRecord(item))
                    } else {
                        try writer.addDeletion(of: ByteBuffer(bytes: change.key.bytes))
                    }
                }
            }
        }
        try await visitLeases(asking: { try await ask($0, in: view).whole() }) { states, _ in
            try reserve(states.count * EtcdSnapshotWriter.leaseBytes)
            try await writer.run {
                for state in states { $0.add(LeaseRecord(id: state.lease.id, seconds: state.seconds)) }
            }
        }
        try await visitPages(of: Tree.Read(Self.allKeys, at: revision), in: view) { reply in
            try await writer.run { writer in
                for item in try reply.whole().outcome.asPage().items where item.revision < revision || changeCount == 0
                {
                    try writer.add(KeyRecord(item))
                }
            }
        }
        return try await writer.run { try $0.finish() }
    }

    /// Passes the changes of one revision to `body` in batches, and returns their number.
    private func visitChanges(in view: View, _ body: ([Tree.Change]) async throws -> Void) async throws -> Int {
        let revision = view.revision
        var (next, count) = (Tree.Position(revision: revision), 0)
        while next.revision == revision {
            let reply = try await ask(.changes(Tree.ChangeRequest(from: next, in: [Self.allKeys])), in: view).whole()
            guard case .changes(let page) = reply.outcome else { throw Tree.Outcome.unexpected }
            let changes = page.changes.filter { $0.revision == revision }
            try await body(changes)
            (next, count) = (page.next, count + changes.count)
        }
        return count
    }

    private func countKeys(in view: View) async throws -> Int {
        var count = 0
        try await visitPages(of: Tree.Read(Self.allKeys, .count, at: view.revision), in: view) {
            count += try $0.withoutItems.outcome.asPage().count
        }
        return count
    }

    private func visitPages(
        of read: Tree.Read, in view: View, _ body: (Tree.LazyReply) async throws -> Void
    ) async throws {
        var read = read
        while true {
            let reply = try await ask(.page(read), in: view)
            try await body(reply)
            guard let next = try reply.withoutItems.outcome.asPage().next else { return }
            read.range.start = next
        }
    }

    private func reserve(_ bytes: Int) throws {
        do { try memory.add(bytes) } catch {
            throw EtcdError(
                .resourceExhausted,
                "the snapshot needs \(bytes) more bytes of the gateway's memory; increase buffer-max-bytes and memory-max-bytes"
            )
        }
    }

    private func deliver(_ snapshot: EtcdSnapshotStream, at revision: Int64, send: @escaping Method.Send) async throws {
        let (stream, header) = (Blocking(snapshot), link.header(at: revision))
        var left = snapshot.byteCount
        while var bytes = try await stream.run({ try $0.next() }) {
            var responses: [Encoded] = []
            while bytes.readableBytes > 0,
                let chunk = bytes.readSlice(length: min(Self.chunkBytes, bytes.readableBytes))
            {
                left = max(0, left - chunk.readableBytes)
                var response = SnapshotResponse()
                (response.header, response.remainingBytes) = (header, UInt64(left))
                response.blob = chunk.withUnsafeReadableBytes { Data($0) }
                responses.append(try response.encoded())
            }
            try await race { [responses] in
                try await send(responses)
            } interruption: {
                try await Task.sleep(for: Self.stallLimit)
                return EtcdError(.unavailable, "the client has stopped reading the snapshot")
            }
        }
    }
}

/// A value whose methods block or compute for a long time, and therefore run outside the event loops.
private final class Blocking<Value: Sendable>: Sendable {
    private let value: Mutex<Value>

    init(_ value: Value) { self.value = Mutex(value) }

    func run<Output: Sendable>(_ body: @escaping @Sendable (inout Value) throws -> Output) async throws -> Output {
        try await NIOThreadPool.singleton.runIfActive { try self.value.withLock { try body(&$0) } }
    }
}

extension KeyRecord {
    fileprivate init(_ item: Tree.Item) {
        self.init(key: ByteBuffer(bytes: item.key.bytes))
        (value, version, createRevision, revision) = (item.value, item.version, item.createRevision, item.revision)
        if case .lease(let held) = item.lifetime { lease = held.id }
    }
}
