import FlotillaAccess
import FlotillaKernel
import FlotillaWire

/// The certificates of simulated hosts, and the access file of simulations that enable access control.
extension World {
    /// The access file entry that gives a client all permissions.
    static let allRights = "admin *"

    /// Returns the certificate identity that connections from a simulated host present.
    func speaker(on host: Int) -> Speaker {
        if computers.indices.contains(host) { return .certified(.node(computers[host].name)) }
        guard plan.options.hasAccessFile else { return .anybody }
        // A letter followed by a number, and a number alone, are always valid names.
        return .certified(
            host == Intruder.nodeHost ? .node(try! NodeName("n\(host)")) : .client(try! ClientName("\(host)")))
    }

    /// The access rules of all nodes, or `nil` if access control is off. Each client has only the permission that it
    /// needs, and only on the clusters that it uses.
    var accessRules: AccessRules? {
        guard plan.options.hasAccessFile else { return nil }
        var lines = [
            "client/\(RequestFuzzer.host) \(Self.allRights)",
            "client/\(ClusterDeleter.host) admin doomed*", "client/\(LockClient.host) write scenario*",
            "client/\(Intruder.host) observe *",
        ]
        if let scenarioClientRight { lines.append("client/\(ScenarioClient.host) \(scenarioClientRight)") }
        for cluster in plan.options.clusters {
            // Use a wildcard, because a cluster whose start fails is retried with a suffix on its name.
            let name = "\(cluster.name)*"
            lines += [
                "client/\(Operator.host) admin \(name)", "client/\(ForeignClient.host) write \(name)",
                "client/\(LocalReader.host) read \(name)",
            ]
            lines += (0..<plan.options.clients).map { "client/\(SimulatedNetwork.clientsStart + $0) write \(name)" }
        }
        // The lines above are always well-formed, so parsing cannot fail.
        return AccessRules(file: try! AccessFile(lines.joined(separator: "\n")), isEnforced: true)
    }

    /// Checks a logged event about a request that was rejected for lack of permission. Only `Intruder`, and
    /// `ScenarioClient` while its permissions are restricted, may be rejected. Both send so few requests that nodes log
    /// every rejection.
    func heardRefusal(_ event: EngineEvent) {
        if plan.options.hasAccessFile, case .requestForbidden(let caller, _, isDone: false) = event {
            if caller.speaker == speaker(on: Intruder.host) { return report.count("requests of an intruder refused") }
            if caller.speaker == speaker(on: ScenarioClient.host), scenarioClientRight != Self.allRights { return }
        }
        fail(.kernel, "somebody may not do what the access file allows: \(event)")
    }
}
