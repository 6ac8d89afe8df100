import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests restoring from the files of a deleted member, to an index or to a point in time.
@Suite(.realTime) struct DiscardedSourceTests {
    /// The real file system, except that it always reports an empty disk, so that the files of deleted members are
    /// kept.
    private final class RoomyDisk: FileSystem {
        private let disk: PosixFileSystem
        private let handler: FileCompletionHandler

        init(handler: @escaping FileCompletionHandler) {
            self.handler = handler
            disk = PosixFileSystem(handler: handler)
        }

        func submit(_ operation: FileOperation, token: UInt64) {
            guard case .room = operation else { return disk.submit(operation, token: token) }
            handler(FileCompletion(token: token, result: .success(.room(free: 1, of: 1))))
        }
    }

    private let shelf: Shelf

    init() throws { shelf = try Shelf() }

    /// Creates and deletes a member that has a snapshot through entry 5, followed by the entries 6 to 8. The timestamp
    /// of each entry is its index in seconds.
    ///
    /// - Parameter last: the member's recorded last index. A value above 8 simulates missing entries.
    private func deletedServer(last: LogIndex = 8) async throws -> DiscardedServer {
        let data = shelf.directory.path(percentEncoded: false)
        let files = AsyncFiles { RoomyDisk(handler: $0) }
        let worker = StorageWorker(dataDirectory: data, files: files)
        let metadata = try Shelf.metadata(5)
        let id = try ServerID("kv@n1")
        let creation = ServerCreation(
            uid: ServerUID(high: 1, low: 1), clusterID: Shelf.cluster, clusterName: try ClusterName("kv"), id: id,
            machine: "kv", machineConfiguration: ByteBuffer(), initial: metadata.configuration, createdAt: 0)
        let snapshot = SnapshotOrder(
            metadata: metadata, kind: .snapshot, salt: 1, sessions: { [] }, pieces: { nil }, live: { LiveIndexes() })
        _ = try await worker.run(StorageJob(number: 1, server: creation.uid, work: .snapshot(snapshot))).result.get()
        let table = MemoryTable(after: 5)
        let entries = Shelf.entries(
            ([6, 7, 8] as [LogIndex]).map { ($0, .command, ByteBuffer(string: "entry \($0)")) })
        table.append(entries, first: 6, count: 3)
        let order = DiscardOrder(
            creation: creation, last: (last, 3), firstInMemory: 6, entries: table.regions(from: 6, through: 8), time: 1)
        let removal = StorageJob(number: 2, server: creation.uid, work: .removeServer(keeping: order))
        guard case .removed(_, .kept(let place)) = try await worker.run(removal).result.get() else {
            throw ArchiveError(.notFound, "the server was not kept")
        }
        return try await DiscardedServer(in: place, files: files)
    }

    private func source(_ server: DiscardedServer, seconds: UInt64) throws -> DiscardedSource {
        try DiscardedSource(server, to: .time(seconds * 1_000_000_000))
    }

    @Test func `a restore time before the snapshot is rejected`() async throws {
        let server = try await deletedServer()
        let early = try source(server, seconds: 4)
        let error = await #expect(throws: ArchiveError.self) { try await early.checkMoment() }
        #expect(error?.code == .notFound)
        try await source(server, seconds: 5).checkMoment()
        try await source(server, seconds: 7).checkMoment()
    }

    @Test func `a restore index after the last entry is rejected`() async throws {
        let server = try await deletedServer()
        let error = #expect(throws: ArchiveError.self) { try DiscardedSource(server, to: .index(9)) }
        #expect(error?.code == .notFound)
        #expect(try DiscardedSource(server, to: .index(8)).target == .index(8))
    }

    @Test func `a restore time is rejected if entries up to that time may be missing`() async throws {
        let server = try await deletedServer(last: 20)
        #expect(server.lack != nil)
        let late = try source(server, seconds: 8)
        await #expect(throws: ArchiveError.self) { try await late.checkMoment() }
        // Entry 8 is later than second 7, so no entry up to that time can be missing.
        try await source(server, seconds: 7).checkMoment()
        // A restore to the latest state is accepted, and uses the entries that are available.
        try await DiscardedSource(server, to: .time(UInt64(Int64.max))).checkMoment()
    }
}
