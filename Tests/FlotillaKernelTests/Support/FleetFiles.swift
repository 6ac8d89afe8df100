import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Gives the members of a `KernelFleet` real segment and snapshot files.
///
/// Each node has a directory and a real `StorageWorker`, which runs the kernel's jobs sequentially, like the
/// `flotilla-io` thread. Urgent reads run immediately, as if on their own thread. The write-ahead logs stay in memory.
final class FleetFiles {
    /// A file system that can fail the reads of selected files, like a disk with bad sectors, and can simulate a full
    /// disk.
    final class Disk: FileSystem {
        private let real: PosixFileSystem
        private let handler: FileCompletionHandler
        private let refused: Mutex<@Sendable (String) -> Int32?>

        init(_ handler: @escaping FileCompletionHandler) {
            self.handler = handler
            real = PosixFileSystem(handler: handler)
            refused = Mutex { _ in nil }
        }

        func refuse(_ which: @escaping @Sendable (String) -> Int32?) { refused.withLock { $0 = which } }

        /// Whether writes and renames fail as if the disk were full.
        let isFull = Mutex(false)

        func submit(_ operation: FileOperation, token: UInt64) {
            if isFull.withLock({ $0 }), ["write", "rename"].contains(operation.name) {
                let error = FileSystemError(operation: operation.name, path: "?", errno: 28)
                return handler(FileCompletion(token: token, result: .failure(error)))
            }
            if case .open(let path, let options) = operation, !options.contains(.write),
                let errno = refused.withLock({ $0(path) })
            {
                let error = FileSystemError(operation: "read", path: path, errno: errno)
                return handler(FileCompletion(token: token, result: .failure(error)))
            }
            real.submit(operation, token: token)
        }
    }

    private struct Place {
        let path: String
        let disk: Disk
        let files: AsyncFiles
        var worker: StorageWorker
        var waiting: [StorageJob] = []
        var endsAt: Instant?
    }

    let fleet: KernelFleet
    private let root = NSTemporaryDirectory() + "fleet-files-\(UUID().uuidString)"
    private var places: [NodeName: Place] = [:]
    /// Returns the simulated duration of a job in milliseconds.
    var duration: (StorageJob) -> Int = { _ in 0 }
    /// Selects the urgent reads that hang until `letGo` is called, like reads of a bad sector that the disk keeps
    /// retrying.
    var holds: (StorageJob) -> Bool = { _ in false }
    private var held: [(node: NodeName, job: StorageJob)] = []

    init(_ fleet: KernelFleet) async throws {
        self.fleet = fleet
        for node in fleet.nodes {
            let path = "\(root)/\(node.name)"
            nonisolated(unsafe) var made: Disk?
            let files = AsyncFiles { handler in
                let disk = Disk(handler)
                made = disk
                return disk
            }
            try await files.durablyMakeDirectory("\(path)/servers")
            guard let disk = made else { continue }
            places[node.name] = Place(
                path: path, disk: disk, files: files, worker: StorageWorker(dataDirectory: path, files: files))
        }
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    func disk(_ number: Int) -> Disk { places[fleet[number].name]!.disk }

    /// Returns the sorted names of the files of the member `uid` on the node `number`.
    func names(of uid: ServerUID, on number: Int) -> [String] {
        let directory = SegmentFormat.directory(of: uid, in: "\(places[fleet[number].name]!.path)/servers")
        return ((try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []).sorted()
    }

    /// Modifies a member's file on disk without notifying the node.
    func change(_ name: String, of uid: ServerUID, on number: Int, _ body: (inout Data) -> Void) {
        let path = SegmentFormat.directory(of: uid, in: "\(places[fleet[number].name]!.path)/servers") + "/" + name
        guard var bytes = FileManager.default.contents(atPath: path) else { return }
        body(&bytes)
        _ = FileManager.default.createFile(atPath: path, contents: bytes)
    }

    /// Deletes a member's file on disk without notifying the node.
    func discard(_ name: String, of uid: ServerUID, on number: Int) {
        let directory = SegmentFormat.directory(of: uid, in: "\(places[fleet[number].name]!.path)/servers")
        try? FileManager.default.removeItem(atPath: "\(directory)/\(name)")
    }

    /// Advances the simulated time, and runs the storage jobs that finish during that time.
    func run(milliseconds: Int) async {
        await work()
        for _ in 0..<(milliseconds / 5) {
            fleet.run(milliseconds: 5)
            await work()
        }
    }

    func run(atMost milliseconds: Int = 10_000, until holds: () -> Bool) async -> Bool {
        for _ in 0..<(milliseconds / 5) {
            if holds() { return true }
            await run(milliseconds: 5)
        }
        return holds()
    }

    private func work() async {
        var isQuiet = false
        while !isQuiet {
            isQuiet = true
            for node in fleet.nodes where node.isRunning {
                let jobs = node.jobs
                node.jobs = []
                for job in jobs where job.isUrgent {
                    if holds(job) {
                        held.append((node.name, job))
                        continue
                    }
                    node.kernel.engine.jobEnded(await places[node.name]!.worker.run(job))
                    isQuiet = false
                }
                places[node.name]!.waiting += jobs.filter { !$0.isUrgent }
                while let next = places[node.name]!.waiting.first {
                    let end = places[node.name]!.endsAt ?? fleet.now + .milliseconds(duration(next))
                    places[node.name]!.endsAt = end
                    guard end <= fleet.now else { break }
                    places[node.name]!.waiting.removeFirst()
                    places[node.name]!.endsAt = nil
                    let outcome = await places[node.name]!.worker.run(next)
                    node.kernel.engine.jobEnded(outcome)
                    isQuiet = false
                }
            }
            fleet.settle()
        }
    }

    /// The number of reads that are hanging because `holds` selected them.
    var heldReads: Int { held.count }

    /// Completes the reads that are hanging because of `holds`, and stops holding further reads.
    func letGo() async {
        let jobs = held
        held = []
        holds = { _ in false }
        for (name, job) in jobs {
            guard let node = fleet.nodes.first(where: { $0.name == name }) else { continue }
            node.kernel.engine.jobEnded(await places[name]!.worker.run(job))
        }
        fleet.settle()
    }

    /// Loads the files of all members on the node `number`, as recovery does at startup.
    func loadAll(_ number: Int) async throws -> ServersDirectory.Contents {
        guard let place = places[fleet[number].name] else { return ServersDirectory.Contents() }
        return try await ServersDirectory(of: place.path, files: place.files).load()
    }

    /// Restarts a killed node from its files and the durable part of its write-ahead log.
    func restart(_ number: Int) async throws {
        let node = fleet[number]
        let path = places[node.name]!.path
        let files = places[node.name]!.files
        places[node.name]!.worker = StorageWorker(dataDirectory: path, files: files)
        places[node.name]!.waiting = []
        places[node.name]!.endsAt = nil
        node.jobs = []
        let contents = try await ServersDirectory(of: path, files: files).load()
        var replay = WALReplay(bases: contents.servers.mapValues(\.base))
        for record in node.log { try apply(record, to: &replay) }
        var recovered = RecoveredNode(nodeID: node.id)
        recovered.servers = replay.sortedServers
        for position in recovered.servers.indices {
            recovered.servers[position].attachFiles(contents.servers[recovered.servers[position].creation.uid])
            #expect(recovered.servers[position].missingData(in: path) == [])
        }
        recovered.peers = replay.nodeState.sortedPeers
        recovered.tombstones = replay.nodeState.sortedTombstones
        recovered.approvals = node.approvals
        (recovered.treeNames, recovered.restores) = (node.treeNames, node.restores)
        recovered.distrusted = try await SettingsFile(.distrusted, in: path, files: files).read().0
        (recovered.roster, recovered.formatLevel) = (node.roster, node.formatLevel)
        recovered.deletedDirectories = recovered.tombstones.map(\.uid).filter { contents.servers[$0] != nil }
        node.status = WALStatus()
        node.incarnation = Incarnation(node.incarnation.rawValue + 1)
        let identity = Hello.Node(id: node.id, name: node.name, incarnation: node.incarnation, address: node.address)
        node.kernel = try fleet.makeKernel(identity, recovered, fleet.nodes.count)
        node.isRunning = true
    }

    private func apply(_ record: WALRecord, to replay: inout WALReplay) throws {
        var content = WALReadRecord.Content.item(.record(record))
        if case .entries(let entries) = record {
            let append = AppendEntries(
                term: entries.lastTerm, previousIndex: entries.first.previous, previousTerm: .zero, commitIndex: .zero,
                count: entries.count)
            let read = try ReceivedEntries(entries.bytes, following: append)
            content = .entries(
                entries, runs: read.terms.map { ($0.first, $0.term) }, configurations: read.configurations)
        }
        _ = replay.apply(WALReadRecord(content: content, offset: 0, checksum: 0))
    }
}

// MARK: - Key-value clusters

extension FleetFiles {
    /// Puts a value through the cluster's leader, and returns whether the command succeeded within two seconds.
    @discardableResult
    func put(_ key: String, _ value: String, of cluster: String = "c") async -> Bool {
        guard let leader = fleet.leader(of: cluster), let server = fleet.server(cluster, on: leader) else {
            return false
        }
        let client = fleet.client(of: fleet[leader])
        var command = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key(key), ByteBuffer(string: value), ifIndex: nil).encode(into: &command)
        let number = client.submit([command], to: server.uid)[0]
        return await run(atMost: 2_000) { client.results[number] != nil }
    }

    /// Reads `key` from the member on the node `number`, and returns the value or a description of the failure.
    func get(
        _ key: String, on number: Int, _ consistency: QueryConsistency = .local, of cluster: String = "c"
    ) async -> String {
        guard let client = ask(for: key, on: number, consistency, of: cluster) else { return "no server" }
        return await answer(to: client)
    }

    /// The correlation ID of the queries that `ask(for:on:_:of:)` sends.
    private static let question: UInt64 = 1 << 40

    /// Sends a query for `key` to the member on the node `number`, and returns the new client that waits for the
    /// result.
    func ask(
        for key: String, on number: Int, _ consistency: QueryConsistency = .local, of cluster: String = "c"
    ) -> TestClient? {
        guard let server = fleet.server(cluster, on: number) else { return nil }
        let client = fleet.client(of: fleet[number])
        var query = ByteBuffer()
        KeyValue.Query.get(KeyValue.Key(key)).encode(into: &query)
        client.send { buffer in
            buffer.writeFrame(.queries) { buffer in
                let start = buffer.writerIndex
                QueryBatch.begin(target: server.uid, consistency: consistency, into: &buffer)
                QueryBatch.append(correlation: Self.question, into: &buffer) { $0.writeImmutableBuffer(query) }
                QueryBatch.setCount(1, from: start, in: &buffer)
            }
        }
        fleet.settle()
        return client
    }

    /// Waits for the result of the client's query, and returns the value or a description of the failure.
    func answer(to client: TestClient) async -> String {
        _ = await run(atMost: 2_000) {
            client.results[Self.question] != nil || client.rejections[Self.question] != nil
        }
        if let error = client.rejections[Self.question] { return "\(error)" }
        guard let reply = client.results[Self.question]?.reply else { return "no answer" }
        var reader = WireReader(reply)
        guard let answer = try? KeyValue.Answer(from: &reader) else { return "an answer that can't be read" }
        if case .item(let item) = answer { return String(buffer: item.value) }
        return "\(answer)"
    }

    /// Makes the member on the node `number` take a snapshot, and waits for the response.
    func snapshot(on number: Int, of cluster: String = "c") async {
        guard let server = fleet.server(cluster, on: number) else { return }
        let client = fleet.client(of: fleet[number])
        let ticket = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        _ = await run(atMost: 5_000) { client.response(ticket) != nil }
    }
}

// MARK: - Corruption

extension FleetFiles {
    /// Corrupts each of a member's segments that contains `text` by flipping one bit in the first occurrence.
    func flipBit(ofEntry text: String, of uid: ServerUID, on number: Int) {
        for name in names(of: uid, on: number) where name.hasSuffix(".seg") {
            change(name, of: uid, on: number) { bytes in
                guard let found = bytes.range(of: Data(text.utf8)) else { return }
                bytes[found.lowerBound] ^= 1
            }
        }
    }

    /// Removes a member's entries through `last` from a node's write-ahead log, as if their log files had been
    /// released.
    func forgetEntries(through last: LogIndex, of uid: ServerUID, on number: Int) {
        fleet[number].log.removeAll { record in
            if case .entries(let entries) = record { entries.uid == uid && entries.last <= last } else { false }
        }
    }

    /// Loads the files of one member on the node `number`, as recovery does at startup. Intended for nodes with a
    /// single member.
    func load(_ number: Int) async throws -> ServerFiles {
        try #require(await loadAll(number).servers.values.first)
    }
}
