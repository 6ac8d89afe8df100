import FlotillaClient
import FlotillaWire
import Foundation

/// One node of a soak test, across all of its restarts and replaced data directories.
@MainActor final class SoakNode {
    /// The two ports of a node.
    struct Ports {
        /// The port on which the node's process listens.
        let own: UInt16
        /// The port of the node's relay, to which other nodes and clients connect.
        let relay: UInt16

        var listen: NodeAddress { NodeAddress(host: "127.0.0.1", port: own) }
        var address: NodeAddress { NodeAddress(host: "127.0.0.1", port: relay) }
    }

    let name: String
    let ports: Ports
    let dataDirectory: URL
    /// A client that connects to the node directly, bypassing the relay and its faults.
    let client: FlotillaClient
    /// Whether a fault or an operator has exclusive control of the process. No other task may signal the process during
    /// that time.
    private(set) var isHeld = false
    /// Whether an operator is working on the node. The other operator then skips the node, but faults can still affect
    /// it.
    var isReserved = false
    /// Whether `node decommission` has reported that the node has no members. The flag is cleared when the node is
    /// stopped to be forgotten.
    var isDeclaredEmpty = false
    /// Whether the node has been stopped after its decommissioning. Operators don't use the node until it returns as a
    /// new node.
    var isRetired = false
    /// Whether the test has started the process and has not stopped it since.
    private(set) var isStarted = false

    private let program: String
    private let arguments: [String]
    private let directory: URL
    private let journal: SoakJournal
    private var processes: [ProgramProcess] = []
    private var taken = (process: 0, lines: 0)

    /// Creates a node without starting its process.
    ///
    /// - Parameter arguments: builds the program's arguments from the path of the data directory.
    init(
        _ name: String, ports: Ports, program: String, in directory: URL, journal: SoakJournal,
        arguments: (String) -> [String]
    ) throws {
        self.name = name
        self.ports = ports
        self.program = program
        self.directory = directory
        self.journal = journal
        dataDirectory = directory.appending(path: "data-\(ports.own)")
        self.arguments = arguments(dataDirectory.path(percentEncoded: false))
        var configuration = ClientConfiguration()
        configuration.maximumBackOff = .milliseconds(200)
        client = try FlotillaClient(endpoints: [ports.listen], configuration: configuration)
    }

    /// How often the node was started.
    var starts: Int { processes.count }

    // MARK: The process

    /// Waits until no other task controls the process, and runs `work` with exclusive control.
    func hold<Value>(_ work: @MainActor () async throws -> Value) async throws -> Value {
        if isHeld { try await journal.wait(until: "the fault of \(name) ends", about: name) { !isHeld } }
        isHeld = true
        defer { isHeld = false }
        return try await work()
    }

    /// Starts the process, and doesn't wait for it.
    func launch() throws {
        processes.append(try ProgramProcess(program, arguments, directory: directory))
        isStarted = true
    }

    /// Starts the process, and waits until the node responds.
    func start() async throws {
        try launch()
        _ = try await overview()
    }

    func signal(_ signal: Int32) {
        if let process = processes.last, process.isRunning { process.signal(signal) }
    }

    /// Sends the process a signal, waits for it to exit, and returns its exit status.
    @discardableResult
    func stop(with signal: Int32 = SIGKILL) async throws -> Int32? {
        isStarted = false
        self.signal(signal)
        return try await processes.last?.ended()
    }

    /// Throws if the process has exited although the test has not stopped it.
    func checkProcess() throws {
        guard isStarted, processes.last?.isRunning == false else { return }
        throw SoakFailure("the process of \(name) has ended by itself", about: name)
    }

    func eraseDisk() throws { try FileManager.default.removeItem(at: dataDirectory) }

    // MARK: Status and output

    /// Returns the node's overview, or `nil` if the node does not respond within two seconds.
    func overviewIfUp() async -> NodeOverview? {
        guard isStarted else { return nil }
        return try? await client.overview(at: ports.listen, timeout: .seconds(2))
    }

    /// Waits until the node responds, and returns its overview.
    func overview() async throws -> NodeOverview {
        try await journal.value("\(name) answers", about: name) {
            try checkProcess()
            return await overviewIfUp()
        }
    }

    /// The output lines of all processes that this node has run.
    var log: [Substring] { processes.flatMap { $0.printed.split(separator: "\n") } }

    /// Returns the complete lines that the node's processes have printed since the last call.
    func readNewLines() -> [Substring] {
        var new: [Substring] = []
        for number in processes.indices.dropFirst(taken.process) {
            if number > taken.process { taken = (number, 0) }
            let lines = processes[number].printed.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
            new += lines.dropFirst(taken.lines)
            taken.lines = max(taken.lines, lines.count)
        }
        return new
    }
}
