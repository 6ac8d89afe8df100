import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// A counter that ends its process at a certain number, unless somebody has mended it.
struct Trapper: StateMachine {
    static let isMended = ProcessInfo.processInfo.environment["FLOTILLA_MENDED"] != nil
    private var sum: Int64 = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        // What it is for: the overflow that a machine's author has not thought of.
        sum += command.amount == 13 && !Self.isMended ? .max : 0
        sum += command.amount
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

/// A machine that traps on the queries 13 to 15, and while it reads the command 13.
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

    /// The thread that traps here keeps the lock of this constant.
    static let zone: Int64 = { fatalError("no such zone") }()
}

extension Int64 {
    /// The division by zero that a machine's author has not thought of.
    fileprivate var inverse: Int64 { 12 / (13 - self) }
}

/// A node with these machines. It takes the flags of `flotilla-node` that tests need.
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
        // Without these a test waits until the disk has taken in the first log file, whatever else writes there.
        if let size = Int(value("--command-max-bytes")) { configuration.kernel.commandBytes = size }
        if let size = Int(value("--wal-max-size-bytes")) { configuration.walFileBytes = size }
        for (flag, peer) in zip(CommandLine.arguments, CommandLine.arguments.dropFirst()) where flag == "--peer" {
            let parts = peer.split(separator: "=").map(String.init)
            configuration.peers.append((try NodeName(parts[0]), try NodeAddress(parts[1])))
        }
        configuration.handlesTraps = !CommandLine.arguments.contains("--no-handlers")
        var machines = MachineRegistry.shipped(and: Picky.self)
        machines.register(Trapper.self, as: "trapper")
        let node = FlotillaNode(configuration: configuration, machines: machines) { address in
            FileHandle.standardOutput.write(Data("ready \(name) \(address)\n".utf8))
        }
        let services = ServiceGroup(
            services: [node], gracefulShutdownSignals: [.sigterm, .sigint], logger: node.logger)
        try await services.run()
    }
}
