import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import Foundation

/// The resources that every soak test uses: a directory, a simulated network, processes, clients and a journal. All are
/// cleaned up when the test ends.
@MainActor final class SoakStage {
    private static let environment = ProcessInfo.processInfo.environment
    /// For how many seconds operators and fault injectors keep starting new actions.
    static let seconds = environment["FLOTILLA_SOAK_SECONDS"].flatMap { Int($0) } ?? 120
    static let seed = environment["FLOTILLA_SOAK_SEED"].flatMap { UInt64($0) } ?? .random(in: 1...1_000_000)

    let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-soak-\(UUID().uuidString)")
    let journal = SoakJournal()
    let network = SoakNetwork()
    /// The nodes of the fleet.
    var nodes: [SoakNode] = []
    /// Whether the test has ended, with or without a failure.
    private(set) var isClosed = false

    private let title: String
    private var random = SeededRandom(seed: SoakStage.seed)
    private var end: ContinuousClock.Instant?
    private var clients: [FlotillaClient] = []
    private var programs: [(name: String, process: ProgramProcess)] = []

    private init(_ title: String) { self.title = title }

    /// Runs a soak test, and prints the success counts at the end. After a failure, also prints excerpts from the
    /// journal and the logs.
    static func with(_ title: String, _ body: @MainActor (SoakStage) async throws -> Void) async throws {
        print("\(title): FLOTILLA_SOAK_SEED=\(seed) FLOTILLA_SOAK_SECONDS=\(seconds)")
        let stage = SoakStage(title)
        try FileManager.default.createDirectory(at: stage.directory, withIntermediateDirectories: true)
        var failure: (any Error)?
        do {
            try await body(stage)
            try stage.journal.check()
        } catch {
            failure = error
            stage.printReport(of: error)
        }
        print(stage.journal.summary.map { "\(title): \($0)" }.joined(separator: "\n"))
        try await stage.close()
        if let failure { throw failure }
    }

    /// Returns a separate random number generator for one participant, so that its random choices don't depend on the
    /// timing of the others.
    func makeRandom() -> SeededRandom { SeededRandom(seed: random.next()) }

    func allocatePorts(_ count: Int) async throws -> [SoakNode.Ports] {
        var ports: [SoakNode.Ports] = []
        for own in try FreePorts.find(count) {
            ports.append(SoakNode.Ports(own: own, relay: try await network.openRelay(to: own)))
        }
        return ports
    }

    /// Starts `count` nodes that list each other as peers.
    func startNodes(_ count: Int, settings: [String] = SoakFleet.flags) async throws {
        let ports = try await allocatePorts(count)
        let peers = ports.indices.map { "n\($0 + 1)=\(ports[$0].address)" }
        for (position, own) in ports.enumerated() {
            let others = peers.filter { $0 != peers[position] }.flatMap { ["--peer", $0] }
            nodes.append(
                try SoakFleet.makeNode("n\(position + 1)", at: own, flags: others, settings: settings, on: self))
        }
        try await run(nodes.map { node in { try await node.start() } })
    }

    /// Creates a client that has all nodes as endpoints, starting with the node at `position`.
    func makeClient(preferring position: Int) throws -> FlotillaClient {
        let addresses = nodes.map(\.ports.address)
        let client = try FlotillaClient(
            endpoints: Array(addresses[position...] + addresses[..<position]), configuration: ClientConfiguration())
        clients.append(client)
        return client
    }

    /// Starts a background program, which is killed when the test ends.
    ///
    /// - Parameter name: the name of its log in reports; `nil` for the program's name.
    func startProgram(_ program: String, _ arguments: [String], named name: String? = nil) throws -> ProgramProcess {
        let process = try ProgramProcess(program, arguments, directory: directory)
        programs.append((name ?? program, process))
        return process
    }

    // MARK: Running

    /// Whether the time for new commands and faults is over.
    var isTimeUp: Bool { end.map { $0 <= .now } ?? false }

    func startClock() { end = .now + .seconds(Self.seconds) }

    typealias Work = @MainActor @Sendable () async throws -> Void

    /// Runs `actors` concurrently until all have finished, and repeats each of `checks` in the meantime. The first
    /// failure cancels all of them.
    func run(_ actors: [Work], checking checks: [Work] = []) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for actor in actors { group.addTask { try await actor() } }
            for check in checks { group.addTask { try await self.repeatForEver(check) } }
            // Wait for as many tasks as there are actors. A check never finishes unless it throws.
            for _ in actors { try await group.next() }
            group.cancelAll()
        }
    }

    private func repeatForEver(_ check: Work) async throws {
        while true {
            try journal.check()
            for node in nodes { try node.checkProcess() }
            try await check()
            // The pause limits the load.
            try await Task.sleep(for: .milliseconds(500))
        }
    }

    // MARK: Reporting and cleanup

    private var logs: [(name: String, lines: [Substring])] {
        nodes.map { ($0.name, $0.log) } + programs.map { ($0.name, $0.process.printed.split(separator: "\n")) }
    }

    private func printReport(of error: any Error) {
        journal.note("FAILURE: \(error)")
        let subject = (error as? SoakFailure)?.subject
        func excerpt(_ name: String, _ lines: [String], last: Int) -> [String] {
            let earlier = lines.dropLast(last).filter { line in subject.map { line.contains($0) } ?? false }
            return ["--- \(name)"] + earlier.suffix(30) + ["…"] + lines.suffix(last)
        }
        var report = logs.flatMap { excerpt("the log of \($0.name)", $0.lines.map(String.init), last: 15) }
        report += excerpt("the journal", journal.lines, last: 150)
        report.append("\(title) has failed with FLOTILLA_SOAK_SEED=\(Self.seed): \(error)")
        print(report.joined(separator: "\n"))
    }

    /// Writes the journal and the whole logs into the directory that `FLOTILLA_SOAK_LOGS` names.
    private func keepLogs() throws {
        guard let path = Self.environment["FLOTILLA_SOAK_LOGS"] else { return }
        let folder = URL(filePath: path).appending(path: "\(title)-\(Self.seed)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        for (name, lines) in logs + [("journal", journal.lines.map { $0[...] })] {
            try Data((lines.joined(separator: "\n") + "\n").utf8).write(to: folder.appending(path: "\(name).log"))
        }
    }

    private func close() async throws {
        isClosed = true
        // Always delete the directory, because the test run fails if temporary files remain.
        defer { try? FileManager.default.removeItem(at: directory) }
        for node in nodes { node.signal(SIGKILL) }
        for (_, process) in programs where process.isRunning { process.signal(SIGKILL) }
        for client in clients + nodes.map(\.client) { await client.shutdown() }
        await network.close()
        for node in nodes { try await node.stop() }
        for (_, process) in programs { try await process.ended() }
        try keepLogs()
    }
}
