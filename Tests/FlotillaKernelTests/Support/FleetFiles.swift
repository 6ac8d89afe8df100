import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

/// Real files for the servers of a `KernelFleet`. Each node has a directory and a real `StorageWorker`, which runs the
/// kernel's jobs one after the other, as the thread `flotilla-io` does. Urgent reads run at once, as on their own
/// thread. The write-ahead logs stay in memory, as in the fleet.
final class FleetFiles {
    /// A disk that refuses to read some files, as one with bad sectors does.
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

        /// Whether the disk is full.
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
    /// How many milliseconds a job takes.
    var duration: (StorageJob) -> Int = { _ in 0 }
    /// Which urgent reads do not end before `letGo`, as those of a bad sector that the disk tries again and again.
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

    /// The names of a server's files.
    func names(of uid: ServerUID, on number: Int) -> [String] {
        let directory = SegmentFormat.directory(of: uid, in: "\(places[fleet[number].name]!.path)/servers")
        return ((try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []).sorted()
    }

    /// Changes a file without the node's knowledge.
    func change(_ name: String, of uid: ServerUID, on number: Int, _ body: (inout Data) -> Void) {
        let path = SegmentFormat.directory(of: uid, in: "\(places[fleet[number].name]!.path)/servers") + "/" + name
        guard var bytes = FileManager.default.contents(atPath: path) else { return }
        body(&bytes)
        _ = FileManager.default.createFile(atPath: path, contents: bytes)
    }

    /// Removes a file without the node's knowledge.
    func discard(_ name: String, of uid: ServerUID, on number: Int) {
        let directory = SegmentFormat.directory(of: uid, in: "\(places[fleet[number].name]!.path)/servers")
        try? FileManager.default.removeItem(atPath: "\(directory)/\(name)")
    }

    /// Lets time pass.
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
                    node.kernel.jobEnded(await places[node.name]!.worker.run(job))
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
                    node.kernel.jobEnded(outcome)
                    isQuiet = false
                }
            }
            fleet.settle()
        }
    }

    /// How many reads are held.
    var heldReads: Int { held.count }

    /// Ends the reads that are held.
    func letGo() async {
        let jobs = held
        held = []
        holds = { _ in false }
        for (name, job) in jobs {
            guard let node = fleet.nodes.first(where: { $0.name == name }) else { continue }
            node.kernel.jobEnded(await places[name]!.worker.run(job))
        }
        fleet.settle()
    }

    /// The files of all servers, as a start finds them.
    func loadAll(_ number: Int) async throws -> ServersDirectory.Contents {
        guard let place = places[fleet[number].name] else { return ServersDirectory.Contents() }
        return try await ServersDirectory(of: place.path, files: place.files).load()
    }

    /// Starts a killed node again from its files and the durable part of its log.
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
    /// Puts a value through the leader.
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

    /// The value of a key by a node's member.
    func get(
        _ key: String, on number: Int, _ consistency: QueryConsistency = .local, of cluster: String = "c"
    ) async -> String {
        guard let client = ask(for: key, on: number, consistency, of: cluster) else { return "no server" }
        return await answer(to: client)
    }

    /// The correlation of the query.
    private static let question: UInt64 = 1 << 40

    /// Asks a node's member for a key through a new client.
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

    /// The answer to a client that has asked for a key.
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

    /// Has a node's member take a snapshot.
    func snapshot(on number: Int, of cluster: String = "c") async {
        guard let server = fleet.server(cluster, on: number) else { return }
        let client = fleet.client(of: fleet[number])
        let ticket = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        _ = await run(atMost: 5_000) { client.response(ticket) != nil }
    }
}

// MARK: - Damage

extension FleetFiles {
    /// Flips a bit of the first entry with a text, in each of a server's segments.
    func flipBit(ofEntry text: String, of uid: ServerUID, on number: Int) {
        for name in names(of: uid, on: number) where name.hasSuffix(".seg") {
            change(name, of: uid, on: number) { bytes in
                guard let found = bytes.range(of: Data(text.utf8)) else { return }
                bytes[found.lowerBound] ^= 1
            }
        }
    }

    /// Removes entries from a node's log, as if the log files with them had been released.
    func forgetEntries(through last: LogIndex, of uid: ServerUID, on number: Int) {
        fleet[number].log.removeAll { record in
            if case .entries(let entries) = record { entries.uid == uid && entries.last <= last } else { false }
        }
    }

    /// The files of the first server, as a start finds them.
    func load(_ number: Int) async throws -> ServerFiles {
        try #require(await loadAll(number).servers.values.first)
    }
}
