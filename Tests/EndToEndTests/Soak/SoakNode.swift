import FlotillaClient
import FlotillaWire
import Foundation

/// A node of a soak test, over all its processes and disks.
@MainActor final class SoakNode {
    /// The two ports of a node.
    struct Ports {
        /// Where its process listens.
        let own: UInt16
        /// Where its relay listens. Nodes and clients dial this one.
        let relay: UInt16

        var listen: NodeAddress { NodeAddress(host: "127.0.0.1", port: own) }
        var address: NodeAddress { NodeAddress(host: "127.0.0.1", port: relay) }
    }

    let name: String
    let ports: Ports
    let dataDirectory: URL
    /// A client that reaches the node past its relay.
    let client: FlotillaClient
    /// Whether a fault or an operator controls the process. Nobody else may signal it meanwhile.
    private(set) var isHeld = false
    /// Whether an operator works on the node. The other operator leaves it alone, but faults don't.
    var isReserved = false
    /// Whether `node decommission` has said that the node has no members. It ends with `node forget`.
    var isDeclaredEmpty = false
    /// Whether the node is stopped for good. Operators don't name it until it is back as a new node.
    var isRetired = false
    /// Whether the test has started the process, and has not ended it.
    private(set) var isStarted = false

    private let program: String
    private let arguments: [String]
    private let directory: URL
    private let journal: SoakJournal
    private var processes: [ProgramProcess] = []
    private var taken = (process: 0, lines: 0)

    /// - Parameter arguments: makes the program's arguments from the path of the data directory.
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
        self.arguments = arguments(dataDirectory.path())
        var configuration = ClientConfiguration()
        configuration.maximumBackOff = .milliseconds(200)
        client = try FlotillaClient(endpoints: [ports.listen], configuration: configuration)
    }

    /// How often the node was started.
    var starts: Int { processes.count }

    // MARK: The process

    /// Waits until nobody else controls the process, and then controls it for a while.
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

    /// Starts the process, and waits until it answers.
    func start() async throws {
        try launch()
        _ = try await overview()
    }

    func signal(_ signal: Int32) {
        if let process = processes.last, process.isRunning { process.signal(signal) }
    }

    /// Ends the process with a signal, and returns its status.
    @discardableResult
    func stop(with signal: Int32 = SIGKILL) async throws -> Int32? {
        isStarted = false
        self.signal(signal)
        return try await processes.last?.ended()
    }

    /// Throws if the process has ended by itself.
    func checkProcess() throws {
        guard isStarted, processes.last?.isRunning == false else { return }
        throw SoakFailure("the process of \(name) has ended by itself", about: name)
    }

    func eraseDisk() throws { try FileManager.default.removeItem(at: dataDirectory) }

    // MARK: What it says

    /// The overview; `nil` if the node doesn't answer now.
    func overviewIfUp() async -> NodeOverview? {
        guard isStarted else { return nil }
        return try? await client.overview(at: ports.listen, timeout: .seconds(2))
    }

    /// The overview, as soon as the node answers.
    func overview() async throws -> NodeOverview {
        try await journal.value("\(name) answers", about: name) {
            try checkProcess()
            return await overviewIfUp()
        }
    }

    /// What all its processes have printed.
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
