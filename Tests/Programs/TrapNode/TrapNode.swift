import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// A counter that crashes its process when it applies the amount 13, unless `FLOTILLA_MENDED` is set to simulate a
/// fixed release.
struct Trapper: StateMachine {
    static let isMended = ProcessInfo.processInfo.environment["FLOTILLA_MENDED"] != nil
    private var sum: Int64 = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        // Overflow deliberately, to simulate a bug in an application's state machine.
        sum += command.amount == 13 && !Self.isMended ? .max : 0
        sum += command.amount
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

/// A state machine that crashes on the queries 13 to 15, and while it decodes the command 13.
struct Picky: StateMachine {
    init(configuration: MachineConfiguration) {}

    static func readCommand(from reader: inout WireReader, at version: MachineVersion) throws(WireError) -> Int64 {
        try Int64(from: &reader).inverse
    }

    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 { command }

    func answer(_ query: Int64, at context: QueryContext) -> Int64 {
        switch query {
        case 14: Self.zone
        case 15: abort()
        default: query.inverse
        }
    }

    /// A constant whose initializer traps deliberately. The trapping thread still holds the lock of the lazy
    /// initialization.
    static let zone: Int64 = { fatalError("no such zone") }()
}

extension Int64 {
    /// Divides by zero if the value is 13, to simulate a bug in an application's state machine.
    fileprivate var inverse: Int64 { 12 / (13 - self) }
}

/// A test node that registers the faulty state machines `Trapper`, `Picky`, `Faulty` and `Till`. It accepts the options of
/// `flotilla-node` that the tests need.
@main
struct TrapNode {
    static func main() async throws {
        func value(_ flag: String) -> String {
            guard let place = CommandLine.arguments.firstIndex(of: flag), place + 1 < CommandLine.arguments.count else {
                return ""
            }
            return CommandLine.arguments[place + 1]
        }
        let name = try NodeName(value("--name"))
        var configuration = NodeConfiguration(
            name: name, listen: try NodeAddress(value("--listen")), dataDirectory: value("--data-dir"))
        // Let tests choose a small write-ahead log file. Otherwise, startup waits until a full-size file has been
        // written, which is slow on a busy disk.
        if let size = Int(value("--command-max-bytes")) { configuration.kernel.commandBytes = size }
        if let size = Int(value("--wal-max-size-bytes")) { configuration.walFileBytes = size }
        for (flag, peer) in zip(CommandLine.arguments, CommandLine.arguments.dropFirst()) where flag == "--peer" {
            let parts = peer.split(separator: "=").map(String.init)
            configuration.peers.append((try NodeName(parts[0]), try NodeAddress(parts[1])))
        }
        configuration.handlesTraps = !CommandLine.arguments.contains("--no-handlers")
        if let limit = Int(value("--call-limit-seconds")) { configuration.kernel.machineCallLimit = .seconds(limit) }
        configuration.kernel.machineThreads = Int(value("--machine-threads")) ?? 0
        var machines = MachineRegistry.shipped(and: Picky.self)
        machines.register(Faulty.self)
        machines.register(Till.self)
        machines.register(Trapper.self, as: "trapper")
        let node = FlotillaNode(configuration: configuration, machines: machines) { address in
            FileHandle.standardOutput.write(Data("ready \(name) \(address)\n".utf8))
        }
        let services = ServiceGroup(
            services: [node], gracefulShutdownSignals: [.sigterm, .sigint], logger: node.logger)
        try await services.run()
    }
}
