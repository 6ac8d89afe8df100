import Flotilla
import FlotillaWire

/// Compares what `health` and `can-stop` report with what a client experiences, under faults that last until the
/// comparison is done.
@MainActor final class SoakHealth {
    enum Fault: CaseIterable { case none, nodeDown, nodeCutOff, majorityCutOff, fullMemory }

    private struct Report: Decodable {
        struct Problem: Decodable { var cluster: String? }
        var problems: [Problem]
    }

    private static let settings = [
        "--memory-max-bytes", "268435456", "--wal-max-size-bytes", "16777216", "--command-max-bytes", "2097152",
        "--disk-hang-limit-seconds", "300",
    ]
    /// The clusters, with the size of the value that the client writes to each. Only "large" is too large to use the
    /// memory that a full node keeps in reserve.
    private static let clusters = ["large": 1 << 20, "small": 10]

    private let stage: SoakStage
    private let commands: SoakCommandLine
    private let client: FlotillaClient
    private var random: SeededRandom

    init(on stage: SoakStage) async throws {
        self.stage = stage
        commands = SoakCommandLine(stage: stage, user: "operator")
        random = stage.makeRandom()
        try await stage.startNodes(3, settings: Self.settings)
        client = try stage.makeClient(preferring: 0)
        for name in Self.clusters.keys {
            try await stage.journal.wait(until: "\(name) exists", about: name) { [commands] in
                let outcome = try await commands.flotilla("cluster", "start", name, "--machine", "tree")
                return outcome.succeeded || outcome.error.contains("already")
            }
        }
    }

    func run() async throws {
        while !stage.isTimeUp {
            for fault in Fault.allCases.shuffled(using: &random) where !stage.isTimeUp {
                try await expectNoAlarm()
                stage.journal.note("fault: \(fault)")
                try await inject(fault) { try await self.checkStop(of: try await self.checkReport()) }
                stage.journal.count("fault \(fault)")
            }
        }
    }

    private func inject(_ fault: Fault, during work: () async throws -> Void) async throws {
        let nodes = stage.nodes.shuffled(using: &random)
        switch fault {
        case .none: try await work()
        case .nodeDown: try await whileStopped(nodes[0], work)
        case .nodeCutOff, .majorityCutOff:
            let relays = nodes.prefix(fault == .nodeCutOff ? 1 : 2).map(\.ports.relay)
            for relay in relays { stage.network.cut(relay, .fromNodes) }
            try await stage.journal.wait(until: "the partition is noticed", about: nodes[0].name) {
                try await nodes[0].overview().peers.allSatisfy { !$0.isUp }
            }
            try await work()
            for relay in relays { stage.network.reconnect(relay) }
        case .fullMemory:
            var count = 0
            while await put("/fill/\(count)", in: "large") != .noRoom { count += 1 }
            try await work()
            for number in 0..<count {
                try await stage.journal.wait(until: "a key is deleted", about: "large") { [client] in
                    // A failed deletion is repeated.
                    (try? await client.tree("large").delete("/fill/\(number)")) != nil
                }
            }
        }
    }

    private func whileStopped(_ node: SoakNode, _ work: () async throws -> Void) async throws {
        try await node.hold {
            try await node.stop()
            try await work()
            try await node.start()
        }
    }

    /// Writes a value and reads it again. Returns the code of the error, or `nil` if both calls succeed.
    private func put(_ key: String, in name: String) async -> FlotillaError.Code? {
        do {
            let tree = try client.tree(name)
            try await tree.put(TreePath(encoded: key), String(repeating: "x", count: Self.clusters[name, default: 0]))
            _ = try await tree.get(TreePath(encoded: key))
            return nil
        } catch { return (error as? FlotillaError)?.code ?? .internalError }
    }

    /// Checks that `health` names every cluster whose client keeps failing.
    ///
    /// - Returns: The clusters that work.
    private func checkReport() async throws -> [String] {
        var working: [String] = []
        for name in Self.clusters.keys.sorted() {
            let end = ContinuousClock.now + .seconds(30)
            while true {
                guard let error = await put("/probe", in: name) else {
                    working.append(name)
                    break
                }
                let outcome = try await commands.look("health")
                if try outcome.json(Report.self).problems.contains(where: { $0.cluster == name }) { break }
                guard .now < end else { throw SoakFailure("clients fail with \(error), but \(outcome)", about: name) }
            }
        }
        return working
    }

    /// Stops a node if `can-stop` approves, and checks that the clusters in `working` still work.
    private func checkStop(of working: [String]) async throws {
        guard let node = stage.nodes.filter({ !$0.isHeld }).randomElement(using: &random),
            try await commands.flotilla("node", "can-stop", node.name).succeeded
        else { return stage.journal.count("refused stop") }
        try await whileStopped(node) {
            for name in working {
                // A full node also rejects a write that has just succeeded, so another refusal is no effect of the stop.
                try await stage.journal.wait(
                    until: "\(name) works after the approved stop of \(node.name)", about: name
                ) {
                    [nil, .noRoom].contains(await self.put("/probe", in: name))
                }
            }
        }
        stage.journal.count("approved stop")
    }

    private func expectNoAlarm() async throws {
        for name in Self.clusters.keys {
            try await stage.journal.wait(until: "\(name) works", about: name) {
                await self.put("/probe", in: name) == nil
            }
        }
        try await stage.journal.wait(until: "health succeeds without a fault", about: "health") { [commands] in
            try await commands.flotilla("health").succeeded
        }
    }
}
