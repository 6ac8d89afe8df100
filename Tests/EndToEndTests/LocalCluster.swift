import FlotillaClient
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import Foundation
import NIOCore
import Testing

/// A fleet of local node processes, each with its own data directory. The processes and directories are removed when
/// the test ends.
final class LocalCluster {
    let directory: URL
    private(set) var nodes: [NodeProcess] = []
    private let ports: [UInt16]
    private let flags: [String]
    private let ownFlags: (String) -> [String]
    private let program: String
    /// The size-limited file systems that hold the data directories of the first nodes.
    private(set) var smallDisks: [SmallDisk] = []
    private var certificates: FleetCertificates?

    /// Starts `count` nodes, waits until they are ready, runs `body`, and removes the nodes.
    ///
    /// - Parameters:
    ///   - ownFlags: returns additional options for the node with the given name.
    ///   - smallDisks: the sizes in MiB of separate file systems for the data directories of the first nodes.
    ///   - prepare: fills the data directories before the nodes start.
    static func with<Value>(
        _ count: Int, flags: [String] = [], ownFlags: @escaping (String) -> [String] = { _ in [] },
        smallDisks: [Int] = [], program: String = "flotilla-node",
        prepare: (LocalCluster) throws -> Void = { _ in }, _ body: (LocalCluster) async throws -> Value
    ) async throws -> Value {
        let cluster = try LocalCluster(count, flags: flags, ownFlags: ownFlags, program: program)
        do {
            if FleetCertificates.areWanted {
                cluster.certificates = try await FleetCertificates(
                    for: (1...count).map { "n\($0)" }, in: cluster.directory)
            }
            for (position, mebibytes) in smallDisks.enumerated() {
                let directory = cluster.dataDirectory(position + 1)
                try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
                cluster.smallDisks.append(try await SmallDisk(mebibytes: mebibytes, at: directory))
            }
            try prepare(cluster)
            for number in 1...count { cluster.nodes.append(try cluster.process(number)) }
            for node in cluster.nodes { try await node.ready() }
            let value = try await FleetCertificates.$current.withValue(cluster.certificates) { try await body(cluster) }
            await cluster.remove()
            return value
        } catch {
            for node in cluster.nodes { print("--- \(node.name)\n\(node.printed.suffix(2_000))") }
            await cluster.remove()
            throw error
        }
    }

    private init(
        _ count: Int, flags: [String], ownFlags: @escaping (String) -> [String], program: String
    ) throws {
        self.program = program
        self.ownFlags = ownFlags
        directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-test-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        // Use small write-ahead log files, so that tests do not spend their time preallocating files.
        self.flags = ["--command-max-bytes", "1048576", "--wal-max-size-bytes", "8388608"] + flags
        ports = try FreePorts.find(count)
    }

    private func process(
        _ number: Int, extra: [String] = [], launcher: [String] = []
    ) throws -> NodeProcess {
        let peers = ports.enumerated().filter { $0.offset != number - 1 }.map { ("n\($0.offset + 1)", $0.element) }
        let name = "n\(number)"
        return try NodeProcess(
            name, port: ports[number - 1], dataDirectory: dataDirectory(number), directory: directory,
            peers: peers, flags: flags + ownFlags(name) + extra,
            launcher: (certificates?.variables(ofNode: name) ?? []) + launcher
                + (number <= smallDisks.count ? smallDisks[number - 1].launcher : []),
            program: program)
    }

    func dataDirectory(_ number: Int) -> URL { directory.appending(path: "data-n\(number)") }

    subscript(_ name: String) -> NodeProcess {
        guard let node = nodes.first(where: { $0.name == name }) else { preconditionFailure("no node \(name)") }
        return node
    }

    var endpoints: [NodeAddress] { ports.map { NodeAddress(host: "127.0.0.1", port: $0) } }
    var endpointList: String { endpoints.map(\.description).joined(separator: ",") }

    /// Restarts a node that has exited, and waits until it is ready.
    func restart(_ name: String) async throws {
        try begin(name)
        try await self[name].ready()
    }

    /// Restarts a node that has exited, without waiting until it is ready.
    ///
    /// - Parameter launcher: a wrapper command or environment variables for the node, as in `NodeProcess.init`.
    func begin(_ name: String, launcher: [String] = []) throws {
        guard let position = nodes.firstIndex(where: { $0.name == name }) else { return }
        nodes[position] = try process(position + 1, launcher: launcher)
    }

    /// Every line that any process of any node has printed.
    var printedLines: [String] {
        get throws {
            let names = try FileManager.default.contentsOfDirectory(atPath: directory.path(percentEncoded: false))
            return try names.sorted().filter { $0.hasSuffix(".out") }.flatMap { name in
                // Decode leniently, because the output of a killed process may end in the middle of a character.
                let text = String(decoding: try Data(contentsOf: directory.appending(path: name)), as: UTF8.self)
                return text.split(separator: "\n").map(String.init)
            }
        }
    }

    /// Kills all nodes at the same time, restarts them, and waits until they are ready.
    func killAndRestartAll() async throws {
        for node in nodes { node.signal(SIGKILL) }
        for node in nodes { try await node.ended() }
        for position in nodes.indices { nodes[position] = try process(position + 1) }
        for node in nodes { try await node.ready() }
    }

    /// Runs a second process on the data directory of a node.
    func intruder(on number: Int) throws -> NodeProcess {
        try NodeProcess(
            "n\(number)", port: 0, dataDirectory: dataDirectory(number), directory: directory, peers: [],
            flags: flags)
    }

    private func remove() async {
        for node in nodes where node.isRunning { node.signal(SIGKILL) }
        for node in nodes { await #expect(throws: Never.self) { try await node.ended() } }
        for disk in smallDisks { disk.remove() }
        try? FileManager.default.removeItem(at: directory)
    }

    // MARK: Clients

    /// Connects a client to `nodes`, or to all nodes by default.
    ///
    /// - Parameter client: the certificate, and so the permissions, to use if the fleet has certificates.
    func client(
        as client: FleetCertificates.Client = .ops, of nodes: [NodeProcess]? = nil, timeout: Duration = .seconds(15)
    ) async throws -> FlotillaClient {
        var configuration = ClientConfiguration()
        configuration.timeout = timeout
        configuration.certsDirectory = certificates?.directory(client)
        let endpoints = nodes?.map { NodeAddress(host: "127.0.0.1", port: $0.port) } ?? endpoints
        return try await FlotillaClient.connect(to: endpoints, configuration: configuration)
    }

    var names: [NodeName] {
        get throws { try nodes.map { try NodeName($0.name) } }
    }
}

/// Waits for a cluster's leader, and returns the name of the leader's node.
func leaderNode<Machine>(of cluster: ClusterClient<Machine>) async throws -> String {
    guard let leader = try await cluster.leader(waiting: true) else { throw EndToEndError("no leader") }
    return leader.node.description
}
