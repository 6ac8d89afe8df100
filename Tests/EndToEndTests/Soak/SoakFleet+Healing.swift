import FlotillaWire
import Foundation

/// The final checks of the fleet soak test, which run after the faults and the operators' commands have ended.
extension SoakFleet {
    private var commands: SoakCommandLine { SoakCommandLine(stage: stage, user: "final check") }

    /// Waits until the fleet has healed automatically, and checks the data of each cluster and of the archive.
    func checkHealed() async throws {
        journal.note("the faults and the commands have ended")
        for cluster in clusters {
            try await heals("no change of the members of \(cluster.name) is open", about: cluster.name) {
                let list = try await members(of: cluster)
                return list?.isSettled == true ? nil : list?.description
            }
            try await cluster.checkKeys()
        }
        for node in nodes {
            try await heals("\(node.name) has the servers of its members, and no other", about: node.name) {
                let strays = try await node.overview().servers.filter { cluster(named: "\($0.cluster)") == nil }
                guard strays.isEmpty else { return "it has \(strays.map { "\($0.id) (\($0.state))" })" }
                return try await hasAllServers(node) ? nil : "a server is missing"
            }
        }
        try await heals("`cluster list` has exactly the living clusters", about: "cluster list") {
            let listed = try await commands.look("cluster", "list")
            guard listed.succeeded else { return "\(listed)" }
            let rows = try listed.json([SoakViews.Cluster].self)
            let isRight = rows.map(\.id).sorted() == clusters.map(\.id).sorted() && rows.allSatisfy { $0.leader != nil }
            return isRight ? nil : "\(listed)"
        }
        try await heals("all nodes are up and active", about: "node status") {
            let status = try await commands.look("node", "status")
            guard status.succeeded else { return "\(status)" }
            let well = try status.json([SoakViews.Node].self).filter {
                $0.up && $0.missing == 0 && $0.mark ?? "active" == "active"
            }
            return well.map(\.name) == nodes.map(\.name) ? nil : "\(status)"
        }
        try await checkArchive()
    }

    /// Stops the nodes, and checks their data directories with `flotilla doctor`.
    func checkDisks() async throws {
        for cluster in clusters { try await cluster.stop() }
        for node in nodes {
            let status = try await node.stop(with: SIGTERM)
            guard status == 0 else { throw SoakFailure("\(node.name) ends with \(status ?? -1)", about: node.name) }
            let doctor = try await commands.noted(
                "flotilla", ["doctor", node.dataDirectory.path(percentEncoded: false)])
            guard doctor.succeeded else { throw SoakFailure("\(doctor)", about: node.name) }
        }
    }

    private func checkArchive() async throws {
        let database = ["--database", Self.database(on: stage)]
        for cluster in clusters where Self.archived.contains(cluster.name) {
            let index = cluster.acknowledged.last?.index ?? 0
            try await heals("the archive reaches entry \(index) of \(cluster.name)", about: cluster.name) {
                let listed = try await commands.execute(
                    "flotilla-archiver", ["list", "--output", "json"], options: database, killedAfter: nil)
                let reached = try listed.json([SoakViews.Snapshot].self).filter { $0.cluster == cluster.name }
                    .map(\.reachesIndex)
                return reached.contains { $0 >= index } ? nil : "its snapshots reach \(reached)"
            }
        }
        let verified = try await commands.noted("flotilla-archiver", ["verify"], options: database)
        guard verified.succeeded else { throw SoakFailure("\(verified)", about: "archive") }
    }

    /// Waits until `findTrouble` returns `nil`, and records each new problem that it reports in the journal.
    private func heals(
        _ what: String, about subject: String, _ findTrouble: @MainActor () async throws -> String?
    ) async throws {
        var last: String?
        try await journal.wait(until: what, about: subject, every: .milliseconds(500)) {
            let trouble = try await findTrouble()
            if let trouble, trouble != last { journal.note("final check: waits until \(what): \(trouble)") }
            last = trouble
            return trouble == nil
        }
    }
}
