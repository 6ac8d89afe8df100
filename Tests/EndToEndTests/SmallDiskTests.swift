import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

/// Tests that a node with a full disk rejects commands, keeps serving everything else, and recovers automatically once
/// space is freed.
@Suite(
    .serialized, .enabled(if: SmallDisk.isPossible, "no file system of one's own can be mounted here"), .realProcesses)
struct SmallDiskTests {
    private static let flags = [
        "--command-max-bytes", "65536", "--wal-max-size-bytes", "1048576", "--snapshot-interval-bytes", "1048576",
        "--flush-min-bytes", "16384", "--log-tail-entries", "64",
    ]

    @Test func `a node with a full disk rejects commands, keeps running and then recovers`() async throws {
        try await run(smallDisks: [64]) { scene in
            try await scene.fill()
            try await scene.observeRefusal(by: "n1")
            // A leader with free disk space must accept commands, even though one follower's disk is full.
            for store in scene.load.stores.prefix(4) { try await store.lead(on: NodeName("n2")) }
            try await scene.observeWrites("writes through another leader")
            try await scene.observeRefusal(by: "n1")
        }
    }

    @Test func `a node refuses to start on a full disk and prints the reason`() async throws {
        try await run(smallDisks: [64]) { scene in
            try await scene.fill()
            try await scene.cluster["n1"].killed()
            // Fill the disk again, because the node may have deleted a file just before it was killed.
            for disk in scene.cluster.smallDisks { try disk.fill() }
            try scene.cluster.begin("n1")
            #expect(try await scene.cluster["n1"].ended() == 1)
            #expect(scene.cluster["n1"].printed.contains("No space left on device"))
            // The other two nodes must keep accepting writes while this node is down.
            try await scene.observeWrites("writes while it is away")
            try scene.makeRoom()
            try await scene.cluster.restart("n1")
        }
    }

    @Test func `the fleet recovers after all disks were full at the same time`() async throws {
        try await run(smallDisks: [64, 64, 64]) { scene in
            try await scene.fill()
            for node in ["n1", "n2", "n3"] { try await scene.observeRefusal(by: node) }
        }
    }

    /// Runs `body`, which fills the disks, under load. Then frees the space, and checks that the nodes recover without
    /// losing data.
    private func run(smallDisks: [Int], _ body: (FullDiskScene) async throws -> Void) async throws {
        try await LocalCluster.with(3, flags: Self.flags, smallDisks: smallDisks) { cluster in
            let client = try await cluster.client(timeout: .seconds(2))
            let scene = try await FullDiskScene(cluster, client)
            let isOver = Mutex(false)
            let load = scene.load
            async let working: Void = load.run { isOver.withLock { $0 } }
            do {
                try await scene.observeWrites("some writes")
                try await body(scene)
                try await scene.observeRecovery()
            } catch {
                // Free the space, because the writers retry until their outcome is known and would otherwise never
                // stop. Ignore a failure here, so that the original error is reported.
                try? scene.makeRoom()
                isOver.withLock { $0 = true }
                await working
                throw error
            }
            isOver.withLock { $0 = true }
            await working
            try await scene.verify()
            try await cluster.killAndRestartAll()
            try await scene.verify()
            #expect(scene.load.tally.result.violations == [])
            #expect(try cluster.printedLines.filter { $0.contains(" error ") || $0.contains("Fatal") } == [])
            await client.shutdown()
        }
    }
}

/// The load of continuous writes and reads that runs during the full-disk tests.
private struct FullDiskLoad: Sendable {
    let stores: [ChaosStore]
    /// The key-value clusters that have a single member, one on each node.
    let single: [ChaosStore]
    /// One counter cluster on each node. Counter commands don't grow the state and so are not rejected early, which
    /// lets them fill the write-ahead log.
    let counters: [ClusterClient<Counter>]
    let tally = ChaosTally()

    func run(until isOver: @escaping @Sendable () -> Bool) async {
        await withTaskGroup(of: Void.self) { group in
            let long = Counter.Command(amount: 1, annotation: ByteBuffer(repeating: 0, count: 16_000))
            // Ignore errors: these commands only fill the disk, and fail once it is full. Only the puts are checked for
            // consistency.
            for counter in counters { group.addTask { while !isOver() { _ = try? await counter.process(long) } } }
            for store in stores + single {
                group.addTask { while !isOver() { await store.write(tally) } }
                group.addTask { while !isOver() { await store.read(tally) } }
            }
        }
    }
}

/// The clusters of a full-disk test, and the checks that run while some of the nodes' disks are full.
private struct FullDiskScene {
    let cluster: LocalCluster
    let client: FlotillaClient
    let load: FullDiskLoad
    /// One idle single-member cluster on each node, by node name.
    let single: [String: ClusterClient<KeyValue>]

    private static let key = KeyValue.Key("key")

    init(_ cluster: LocalCluster, _ client: FlotillaClient) async throws {
        self.cluster = cluster
        self.client = client
        var stores: [ChaosStore] = []
        for number in 0..<8 {
            _ = try await client.startCluster(
                ClusterName("kv-\(number)"), machine: "kv", nodes: cluster.names, timeout: .seconds(20))
            stores.append(try ChaosStore(client, name: "kv-\(number)", valueBytes: 4_000))
            try await stores[number].lead(on: NodeName("n1"))
        }
        var busy: [ChaosStore] = []
        var counters: [ClusterClient<Counter>] = []
        var single: [String: ClusterClient<KeyValue>] = [:]
        for node in try cluster.names {
            _ = try await client.startCluster(
                ClusterName("busy-\(node)"), machine: "kv", nodes: [node], timeout: .seconds(20))
            busy.append(try ChaosStore(client, name: "busy-\(node)", valueBytes: 4_000))
            let counter = try ClusterName("counter-\(node)")
            _ = try await client.startCluster(counter, machine: "counter", nodes: [node], timeout: .seconds(20))
            counters.append(client.cluster(counter, of: Counter.self))
            let name = try ClusterName("single-\(node)")
            _ = try await client.startCluster(name, machine: "kv", nodes: [node], timeout: .seconds(20))
            single[node.description] = client.cluster(name, of: KeyValue.self)
        }
        load = FullDiskLoad(stores: stores, single: busy, counters: counters)
        self.single = single
        for node in single.keys { try await put("before", on: node) }
    }

    private func put(_ value: String, on node: String, timeout: Duration = .seconds(2)) async throws {
        let store = try #require(single[node])
        _ = try await store.process(
            .put(Self.key, ByteBuffer(string: value), ifIndex: nil), timeout: timeout)
    }

    private func get(on node: String) async throws -> String? {
        let store = try #require(single[node])
        guard case .item(let item) = try await store.query(.get(Self.key)) else { return nil }
        return String(buffer: item.value)
    }

    private func isFull(_ node: String) async throws -> Bool {
        let overview = try await client.overview(of: NodeName(node))
        return overview.values.contains { $0.name == "wal_disk_full" && $0.value == 1 }
    }

    private var nodesWithSmallDisks: [String] { cluster.nodes.prefix(cluster.smallDisks.count).map(\.name) }

    // MARK: Full disks

    /// Keeps filling the small disks until their nodes have reported a full disk for two seconds. One fill is not
    /// enough, because work in progress frees space when it deletes files.
    func fill() async throws {
        var since: ContinuousClock.Instant?
        _ = try await eventually("full disks") { () -> Bool? in
            for disk in cluster.smallDisks { try disk.fill() }
            var areFull = true
            for node in nodesWithSmallDisks where areFull { areFull = try await isFull(node) }
            guard areFull else {
                since = nil
                return nil
            }
            since = since ?? .now
            return ContinuousClock.now - (since ?? .now) > .seconds(2) ? true : nil
        }
    }

    /// Checks that a node with a full disk rejects writes, but keeps running and serving reads.
    func observeRefusal(by node: String) async throws {
        let possible = try await refuse(on: node)
        #expect(try await possible.contains(get(on: node) ?? ""))
        // An election would need to write to the write-ahead log. Check that requesting one does not interrupt reads.
        try await single[node]?.triggerElection(on: NodeName(node))
        #expect(try await possible.contains(get(on: node) ?? ""))
        let reads = load.tally.result.reads
        _ = try await eventually("reads") { load.tally.result.reads > reads + 200 ? true : nil }
        #expect(cluster[node].isRunning)
    }

    /// Repeats a put until the node rejects it, and returns the values that the key may have now.
    ///
    /// Deleted files briefly free some space. A put that is accepted then may wait for space in the write-ahead log
    /// until after its deadline, so its outcome is unknown.
    private func refuse(on node: String) async throws -> [String] {
        var possible = [try await get(on: node) ?? "nothing"]
        _ = try await eventually("a refusal by \(node)") { () -> Bool? in
            for disk in cluster.smallDisks { try disk.fill() }
            do {
                try await put("during", on: node)
                possible = ["during"]
            } catch let error as FlotillaError where error.code == .busy {
                #expect(error.message.contains("full"), "\(error)")
                return true
            } catch let error as FlotillaError where error.code == .outcomeUnknown {
                possible.append("during")
            }
            return nil
        }
        return possible
    }

    func observeWrites(_ what: String) async throws {
        let count = load.tally.result.acknowledged
        _ = try await eventually(what) { load.tally.result.acknowledged > count + 500 ? true : nil }
    }

    // MARK: Recovery

    func makeRoom() throws { for disk in cluster.smallDisks { try disk.makeRoom() } }

    /// Frees the disk space, and checks that writes resume automatically within five seconds.
    func observeRecovery() async throws {
        try makeRoom()
        let since = ContinuousClock.now
        for node in nodesWithSmallDisks { try await put("after", on: node, timeout: .seconds(10)) }
        let pause = ContinuousClock.now - since
        print("the first writes came \(pause) after there was room again")
        #expect(pause < .seconds(5))
        for node in nodesWithSmallDisks { #expect(try await !isFull(node)) }
        try await observeWrites("more writes")
    }

    /// Verifies all data, and reads each replicated cluster with each node as leader in turn.
    func verify() async throws {
        for node in try cluster.names {
            for store in load.stores {
                try await store.lead(on: node)
                await store.verify(load.tally)
            }
        }
        for store in load.single { await store.verify(load.tally) }
        for node in nodesWithSmallDisks { #expect(try await get(on: node) == "after") }
    }
}
