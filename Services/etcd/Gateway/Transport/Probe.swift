import Flotilla
import FlotillaServing
import HTTPTypes
import HummingbirdCore

/// A request to one of etcd's health endpoints: `/health`, `/livez` or `/readyz`.
struct Probe {
    private enum Check: String {
        case space = "NOSPACE"
        case serializableRead = "serializable_read"
        case linearizableRead = "linearizable_read"
        /// This check and `nonLearner` always pass, because a gateway stores no data and is never a learner.
        case dataCorruption = "data_corruption"
        case nonLearner = "non_learner"
    }

    private var checks: [Check]
    private let isJSON: Bool
    private let isVerbose: Bool

    /// Parses the checks that a URI requests.
    ///
    /// - Returns: `nil` if the URI is not a health endpoint.
    init?(_ uri: URI) {
        let (path, query) = (uri.path.split(separator: "/"), uri.queryParameters)
        (isJSON, isVerbose) = (path == ["health"], query["verbose"] != nil)
        switch path.first {
        case "health" where isJSON:
            checks = [.space, query["serializable"] == "true" ? .serializableRead : .linearizableRead]
        case "livez": checks = [.serializableRead]
        case "readyz": checks = [.dataCorruption, .serializableRead, .linearizableRead, .nonLearner]
        default: return nil
        }
        if path.count > 1 { checks.removeAll { path.dropFirst() != [$0.rawValue[...]] } }
        guard !checks.isEmpty else { return nil }
        checks.removeAll { query[values: "exclude"].contains($0.rawValue[...]) }
    }

    /// Runs the checks on all given stores, and returns the HTTP response. A check fails if it fails for any store.
    func respond(for tenants: [Tenant]) async -> Response {
        guard !tenants.isEmpty else { return .text("no store has a port of its own; use /readyz\n", status: .notFound) }
        let failures = await withTaskGroup(of: [Check: String].self) { group in
            for tenant in tenants { group.addTask { await self.failures(of: tenant) } }
            return await group.reduce(into: [Check: String]()) { $0.merge($1) { first, _ in first } }
        }
        let status: HTTPResponse.Status = failures.isEmpty ? .ok : .serviceUnavailable
        if isJSON {
            let reason = checks.compactMap { failures[$0] }.first ?? ""
            return .text(
                #"{"health":"\#(failures.isEmpty)","reason":"\#(reason)"}"#, type: "application/json", status: status)
        }
        let lines = checks.map { check in
            failures[check].map { "[-]\(check.rawValue) failed: \($0)\n" } ?? "[+]\(check.rawValue) ok\n"
        }.joined()
        return .text(failures.isEmpty ? (isVerbose ? lines : "") + "ok\n" : lines, status: status)
    }

    private func failures(of tenant: Tenant) async -> [Check: String] {
        let needsLeader = checks.contains(.linearizableRead)
        async let lacksLeader = needsLeader ? !tenant.hasLeader() : false
        var failures: [Check: String] = [:]
        if let (status, link) = await tenant.recentStatus() {
            if link.alarm.isOn(treeIsFull: status.isFull) { failures[.space] = "ALARM NOSPACE" }
        } else {
            // Also fail the NOSPACE check, because the store's free space is unknown if no member responds.
            for check in [Check.serializableRead, .space] { failures[check] = "no member of the store answers" }
        }
        if await lacksLeader { failures[.linearizableRead] = "RAFT NO LEADER" }
        return failures.filter { checks.contains($0.key) }
    }
}
