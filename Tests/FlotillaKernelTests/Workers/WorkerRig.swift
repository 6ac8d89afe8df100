import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

extension ScriptedRig {
    /// Returns a rig whose nodes have worker threads, and whose first node leads.
    static func withWorkers(
        nodes: Int = 3, _ change: (inout KernelConfiguration) -> Void = { _ in }
    ) throws -> ScriptedRig {
        let rig = try ScriptedRig(nodes) {
            $0.machineThreads = 2
            change(&$0)
        }
        try #require(try rig.leader == 1)
        return rig
    }

    func member(_ number: Int = 1, of cluster: String = "c") throws -> HostedServer {
        try #require(fleet.server(cluster, on: number))
    }

    /// Sends a command to the first node without waiting for the reply, and returns its correlation ID.
    @discardableResult
    func send(_ command: String, to cluster: String = "c", _ place: CommandPrefix.Session? = nil) throws -> UInt64 {
        client(1).submit(
            [CapacityRig.encoded(Text(command))], prefix: CommandPrefix(session: place), to: try member(of: cluster).uid
        )[0]
    }

    /// Sends a command whose job keeps running on the node `number` until `release` is called.
    @discardableResult
    func hold(_ command: String, on number: Int = 1) throws -> UInt64 {
        fleet[number].holdsMachineJobs = true
        let correlation = try send(command)
        let server = try member(number)
        try #require(fleet.run { server.isLent })
        return correlation
    }

    func release(_ number: Int = 1) {
        fleet[number].holdsMachineJobs = false
        fleet.settle()
    }

    func text(_ correlation: UInt64) -> String? {
        client(1).results[correlation].flatMap { try? Text(wholePiece: $0.reply).text }
    }
}
