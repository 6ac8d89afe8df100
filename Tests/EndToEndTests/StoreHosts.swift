import Flotilla
import FlotillaTestNode
import Foundation

/// The processes of an example application that embeds a `StoreService`, numbered from 0. All processes are killed when
/// the test ends.
final class StoreHosts {
    let directory: URL
    /// A client that has the nodes of all processes as its endpoints.
    let client: FlotillaClient
    private(set) var processes: [Int: ProgramProcess] = [:]
    private let addresses: [String]
    private let program: String
    private let flags: (Int) -> [String]
    private let group: ProgramProcess.Group

    /// Starts `count` processes without waiting until they are ready, and runs `body`.
    ///
    /// - Parameter flags: returns additional options for the process with the given number.
    static func with(
        _ count: Int, running program: String, flags: @escaping (Int) -> [String] = { _ in [] },
        _ body: (StoreHosts) async throws -> Void
    ) async throws {
        let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-test-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        try await ProgramProcess.Group.with(in: directory) { group in
            let hosts = try StoreHosts(count, program, flags, directory, group)
            do {
                for host in 0..<count { try hosts.start(host) }
                try await body(hosts)
            } catch {
                await hosts.client.shutdown()
                throw error
            }
            await hosts.client.shutdown()
        }
    }

    private init(
        _ count: Int, _ program: String, _ flags: @escaping (Int) -> [String], _ directory: URL,
        _ group: ProgramProcess.Group
    ) throws {
        (self.program, self.flags, self.directory, self.group) = (program, flags, directory, group)
        addresses = try FreePorts.find(count).map { "127.0.0.1:\($0)" }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(60)
        client = try FlotillaClient(to: addresses, configuration: configuration)
    }

    var endpointList: String { addresses.joined(separator: ",") }

    /// Returns the number of the process whose node has the given name.
    func host(named name: String) throws -> Int {
        guard let host = addresses.firstIndex(where: { $0.replacing(":", with: "-") == name }) else {
            throw EndToEndError("no node \(name) among \(addresses)")
        }
        return host
    }

    /// Starts or restarts a process with its data directory, without waiting until it is ready.
    ///
    /// - Parameter program: a different executable to run, such as a newer release; `nil` for the original executable.
    func start(_ host: Int, running program: String? = nil) throws {
        let data = directory.appending(path: "data-\(host)").path(percentEncoded: false)
        processes[host] = try group.start(
            program ?? self.program, ["--at", addresses[host], "--data", data] + flags(host) + ["--among"] + addresses)
    }

    /// Sends a process a signal, and returns its exit status.
    @discardableResult
    func end(_ host: Int, by signal: Int32) async throws -> Int32 {
        guard let process = processes[host] else { throw EndToEndError("no process \(host)") }
        process.signal(signal)
        return try await process.ended()
    }

    /// Kills all processes at the same time, and restarts them.
    func killAndRestartAll() async throws {
        for process in processes.values where process.isRunning { process.signal(SIGKILL) }
        for process in processes.values { try await process.ended() }
        for host in addresses.indices { try start(host) }
    }

    /// Waits until a cluster has a voter in each process, and each of them knows a leader.
    func waitForMembers<Machine>(of cluster: ClusterClient<Machine>) async throws {
        _ = try await eventually("a member of \(cluster.name) in each process") { () -> Bool? in
            let members = try await cluster.members(timeout: .seconds(2)).configuration.members
            guard members.count(where: { $0.role == .voter }) == addresses.count else { return nil }
            for member in members where try await cluster.leader(on: member.id.node) == nil { return nil }
            return true
        }
    }
}
