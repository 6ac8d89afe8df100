import FlotillaWire
import Foundation

/// The operator's steps that retire a node or replace its data directory.
extension SoakOperator {
    /// Decommissions a node, stops it, and removes it with `node forget`. Then starts it again as a new node with an
    /// empty data directory.
    func retire(_ node: SoakNode) async throws {
        switch Int.random(in: 0..<4, using: &random) {
        case 0: try await decommissionAndChangeMind(node)
        case 1: try await decommissionWhileDown(node)
        default: break
        }
        try await repeatUntilDone("\(node.name) is decommissioned", node) { try await decommission(node).succeeded }
        try await checkEmpty(node)
        let triesOldDisk = happens(onceIn: 2)
        try await node.hold {
            journal.note("\(commands.user): stops \(node.name) for good")
            node.isRetired = true
            try await node.stop(with: SIGTERM)
            node.isDeclaredEmpty = false
            let isForgotten = try await forget(node)
            if isForgotten, triesOldDisk { try await checkRefusesClients(node) }
            try await fleet.startAsNew(node)
            node.isRetired = false
        }
    }

    /// Restarts a node with an empty data directory, replaces its members with `node rebuild`, and removes the old
    /// directory with `node forget`.
    func replaceDisk(of node: SoakNode) async throws {
        let isEmptied = try await node.hold {
            journal.note("fault: kill \(node.name), to erase its disk")
            try await node.stop()
            guard try await canLoseDisk() else {
                journal.note("fault: \(node.name) keeps its disk, since a cluster needs it")
                try await node.start()
                return false
            }
            try await fleet.startAsNew(node)
            return true
        }
        journal.count("fault emptyDisk", succeeded: isEmptied)
        guard isEmptied else { return }
        try await repeatUntilDone("`node rebuild \(node.name)` succeeds", node) {
            let outcome = try await commands.flotilla("node", "rebuild", node.name)
            count(.rebuild, outcome)
            return outcome.succeeded
        }
        try await repeatUntilDone("the members on \(node.name) are replaced", node) {
            try await fleet.hasAllServers(node)
        }
        _ = try await forget(node)
    }

    /// Returns whether every cluster has committed a write without the node that was just killed, so that the node's
    /// data can be erased safely.
    private func canLoseDisk() async throws -> Bool {
        let starts = fleet.starts.running
        guard try await journal.hope(for: .seconds(10), { fleet.starts.running.isDisjoint(with: starts) }) else {
            return false
        }
        let marks = fleet.clusters.map { (cluster: $0, begun: $0.begun) }
        return try await journal.hope(for: .seconds(15)) {
            marks.allSatisfy { mark in
                mark.cluster.hasWritten(after: mark.begun) || !fleet.clusters.contains { $0 === mark.cluster }
            }
        }
    }

    private func repeatUntilDone(
        _ what: String, _ node: SoakNode, _ attempt: @MainActor () async throws -> Bool
    ) async throws {
        try await journal.wait(until: what, about: node.name, every: .milliseconds(500), attempt)
    }

    // MARK: Decommission

    private func decommission(
        _ node: SoakNode, killedAfter interruption: Duration? = nil
    ) async throws -> SoakCommandLine.Outcome {
        let outcome = try await move {
            try await commands.flotilla("node", "decommission", node.name, killedAfter: interruption)
        }
        count(.decommission, outcome)
        // Skip the check for a killed command, which has no exit status but may already have printed its success line.
        guard outcome.status == nil || outcome.succeeded == outcome.output.contains("\(node.name) has no members")
        else {
            throw SoakFailure("the output doesn't fit the status: \(outcome)", about: node.name)
        }
        return outcome
    }

    /// Kills the command while it moves members, and cancels the decommission.
    private func decommissionAndChangeMind(_ node: SoakNode) async throws {
        _ = try await decommission(node, killedAfter: drawInterruption())
        // Release 0.2 does not mark nodes as leaving, so there is nothing to cancel.
        guard try await mark(of: node) != nil else { return }
        let outcome = try await commands.flotilla("node", "decommission", node.name, "--cancel")
        journal.count("node decommission --cancel", succeeded: outcome.succeeded)
        guard outcome.succeeded else { return }
        try await repeatUntilDone("\(node.name) is active again", node) { try await mark(of: node) == "active" }
    }

    /// Checks that `node decommission` fails while the node is down, because only the node itself can confirm that it
    /// has no members.
    private func decommissionWhileDown(_ node: SoakNode) async throws {
        try await node.hold {
            journal.note("fault: kill \(node.name), before its decommission")
            try await node.stop()
            let outcome = try await decommission(node)
            guard !outcome.succeeded else {
                throw SoakFailure("\(node.name) is down, but \(outcome)", about: node.name)
            }
            try await node.start()
        }
    }

    private func mark(of node: SoakNode) async throws -> String? {
        let rows = try await journal.value("`node status` succeeds", about: node.name) {
            let status = try await commands.look("node", "status")
            return status.succeeded ? try status.json([SoakViews.Node].self) : nil
        }
        return rows.first { $0.name == node.name }?.mark
    }

    /// Checks invariant 4: once `node decommission` has reported "has no members", the node has no members and accepts
    /// none. `SoakInspector` continues this check afterwards.
    private func checkEmpty(_ node: SoakNode) async throws {
        node.isDeclaredEmpty = true
        try await withCluster { cluster in
            let outcome = try await commands.flotilla("member", "add", "\(cluster.name)@\(node.name)")
            guard outcome.succeeded else { return }
            throw SoakFailure("invariant 4: \(node.name) was declared empty, but \(outcome)", about: cluster.name)
        }
        try await fleet.stage.run(
            fleet.clusters.map { [fleet] cluster in { _ = try await fleet.members(of: cluster) } })
        guard let server = try await node.overview().servers.first else { return }
        throw SoakFailure(
            "invariant 4: \(node.name) has the server \(server.id) (\(server.state)) after \"has no members\"",
            about: "\(server.cluster)")
    }

    // MARK: Forget

    /// Repeats `node forget` until the reachable nodes have forgotten the node, or its old data directory.
    ///
    /// - Returns: whether a command has confirmed the removal. If a response was lost, later commands only report an
    ///   unknown node.
    private func forget(_ node: SoakNode) async throws -> Bool {
        var mayBeForgotten = false
        return try await journal.value("\(node.name) is forgotten", about: node.name, every: .milliseconds(500)) {
            () -> Bool? in
            let outcome = try await commands.flotilla("node", "forget", node.name)
            count(.forget, outcome)
            if outcome.succeeded || outcome.status == 5 { return true }
            if outcome.status != 1 { mayBeForgotten = true }
            return mayBeForgotten && outcome.error.contains("invalid_argument") ? false : nil
        }
    }

    /// Checks invariant 5: a forgotten node that starts with its old data directory learns that it was removed, and
    /// then rejects all clients.
    private func checkRefusesClients(_ node: SoakNode) async throws {
        journal.note("fault: the forgotten \(node.name) starts with its old disk")
        try node.launch()
        let address = "\(node.ports.listen)"
        try await repeatUntilDone("invariant 5: the forgotten \(node.name) refuses clients", node) {
            let outcome = try await commands.look("cluster", "list", "--timeout", "2", at: address)
            return !outcome.succeeded && outcome.error.contains("removed from the fleet")
        }
        let outcome = try await commands.look(
            "cluster", "start", fleet.newName(), "--members", node.name, "--timeout", "1", at: address)
        guard !outcome.succeeded else {
            throw SoakFailure("invariant 5: \(node.name) knows that it is forgotten, but \(outcome)", about: node.name)
        }
        try await node.stop()
        journal.count("fault forgottenDisk")
    }
}
