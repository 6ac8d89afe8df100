import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import FlotillaArchive

/// Restoring a deleted server to an entry or a moment.
@Suite(.realTime) struct DiscardedSourceTests {
    /// The files of the system, on a disk that always has room for deleted servers.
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

    /// Deletes a server that has a snapshot through entry 5 and the entries 6 to 8 behind it. The time of each entry is
    /// its index in seconds.
    ///
    /// - Parameter last: the last entry that the server had.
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

    @Test func `a moment before the snapshot is refused`() async throws {
        let server = try await deletedServer()
        let early = try source(server, seconds: 4)
        let error = await #expect(throws: ArchiveError.self) { try await early.checkMoment() }
        #expect(error?.code == .notFound)
        try await source(server, seconds: 5).checkMoment()
        try await source(server, seconds: 7).checkMoment()
    }

    @Test func `an entry behind the last is refused`() async throws {
        let server = try await deletedServer()
        let error = #expect(throws: ArchiveError.self) { try DiscardedSource(server, to: .index(9)) }
        #expect(error?.code == .notFound)
        #expect(try DiscardedSource(server, to: .index(8)).target == .index(8))
    }

    @Test func `a moment is refused if entries of it may be missing`() async throws {
        let server = try await deletedServer(last: 20)
        #expect(server.lack != nil)
        let late = try source(server, seconds: 8)
        await #expect(throws: ArchiveError.self) { try await late.checkMoment() }
        // Entry 8 is later, so nothing before it is missing.
        try await source(server, seconds: 7).checkMoment()
        // Whoever wants the latest gets what there is.
        try await DiscardedSource(server, to: .time(UInt64(Int64.max))).checkMoment()
    }
}
