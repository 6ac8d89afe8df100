import EtcdFile
import EtcdMessages
import Flotilla
import FlotillaCommandLine
import Foundation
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
                let revision = try await link.ask(.revision).answer.revision
                try await deliver(await collect(at: revision), at: revision, send: send)
            }
        } catch let refusal as Tree.Refusal where refusal.reason == .compacted {
            throw EtcdError(
                .outOfRange,
                "the store was compacted while the snapshot was taken; try again, or increase its history-bytes")
        } catch let error where error is EtcdFileError || error is ControlFailure {
            throw EtcdError(.resourceExhausted, "the gateway needs temporary disk space for the snapshot: \(error)")
        }
    }

    private func collect(at revision: Int64) async throws -> EtcdSnapshotStream {
        let changeCount = try await visitChanges(in: revision) { _ in }
        let count = changeCount + (try await countKeys(at: revision))
        try reserve(count * EtcdSnapshotWriter.recordBytes)
        let writer = try await NIOThreadPool.singleton.runIfActive {
            let directory = NSTemporaryDirectory()
            let file = PlainFile(empty: try UnnamedFile.open(in: directory), name: "a file in \(directory)")
            return Blocking(EtcdSnapshotWriter(revision: revision, recordCount: count, file: file))
        }
        _ = try await visitChanges(in: revision) { changes in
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
        try await visitLeases { states, _ in
            try reserve(states.count * EtcdSnapshotWriter.leaseBytes)
            try await writer.run {
                for state in states { $0.add(LeaseRecord(id: state.lease.id, seconds: state.seconds)) }
            }
        }
        try await visitPages(of: Tree.Read(Self.allKeys, at: revision)) { reply in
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
    private func visitChanges(in revision: Int64, _ body: ([Tree.Change]) async throws -> Void) async throws -> Int {
        var (next, count) = (Tree.Position(revision: revision), 0)
        while next.revision == revision {
            let reply = try await link.ask(.changes(Tree.ChangeRequest(from: next, in: [Self.allKeys]))).answer
            guard case .changes(let page) = reply.outcome else { throw Tree.Outcome.unexpected }
            let changes = page.changes.filter { $0.revision == revision }
            try await body(changes)
            (next, count) = (page.next, count + changes.count)
        }
        return count
    }

    private func countKeys(at revision: Int64) async throws -> Int {
        var count = 0
        try await visitPages(of: Tree.Read(Self.allKeys, .count, at: revision)) {
            count += try $0.withoutItems.outcome.asPage().count
        }
        return count
    }

    private func visitPages(of read: Tree.Read, _ body: (Tree.LazyReply) async throws -> Void) async throws {
        var read = read
        while true {
            let reply = try await link.readPast(read).reply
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
