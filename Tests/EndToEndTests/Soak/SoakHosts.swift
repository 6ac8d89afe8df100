import Flotilla
import Foundation

/// The fixture of the embedded soak test: three `TenantHost` processes, which embed their nodes and create the same
/// clusters.
///
/// Each addition increments a counter by one, so a sum that is acknowledged twice reveals a lost write or two clusters
/// with the same name.
@MainActor final class SoakHosts {
    private let stage: SoakStage
    private let client: FlotillaClient
    /// The sums that were acknowledged, by tenant.
    private var sums: [String: Set<Int>] = [:]
    /// The number of acknowledged additions of each host.
    private var additions: [String: Int] = [:]

    private var journal: SoakJournal { stage.journal }

    /// The path of the `TenantHost` executable. It is not part of a release, so if `FLOTILLA_BIN` lacks it, the
    /// executable from this build is used.
    private static var program: String {
        let given = Binaries.path("TenantHost").path(percentEncoded: false)
        if FileManager.default.fileExists(atPath: given) { return given }
        return Binaries.built.appending(path: "TenantHost").path(percentEncoded: false)
    }

    /// Starts the hosts, and waits until each host has completed an addition.
    init(on stage: SoakStage) async throws {
        self.stage = stage
        let all = try await stage.allocatePorts(3)
        for ports in all {
            let name = "\(ports.address)".replacing(":", with: "-")
            stage.nodes.append(
                try SoakNode(name, ports: ports, program: Self.program, in: stage.directory, journal: stage.journal) {
                    ["\(ports.address)", "\(ports.listen)", $0] + all.map { "\($0.address)" }
                })
        }
        client = try stage.makeClient(preferring: 0)
        try await stage.run(stage.nodes.map { node in { try await node.start() } })
        try await waitForAdditions()
    }

    /// Collects the additions that the hosts have printed, and checks that a consistent read of a recent tenant
    /// includes all of them.
    func check() async throws {
        try readLines()
        guard let tenant = sums.keys.sorted().suffix(4).randomElement() else { return }
        journal.count("consistent read", succeeded: try await checkSum(of: tenant))
    }

    /// Restarts a host with an empty data directory, unless a cluster still depends on the host's data. Then waits
    /// until all clusters have their members again.
    func replaceDisk(of node: SoakNode) async throws {
        try await silence(node)
        try await node.stop()
        var names: Set<String> = []
        for other in stage.nodes where other !== node {
            names.formUnion(try await other.overview().servers.map { "\($0.cluster)" })
        }
        // A consistent query shows that a cluster has a leader and a majority without the node.
        var unproven = names.sorted()
        let canLoseDisk = try await journal.hope(for: .seconds(20)) {
            while let name = unproven.last, await answersQuery(name) { unproven.removeLast() }
            return unproven.isEmpty
        }
        if canLoseDisk { try node.eraseDisk() }
        journal.note("fault: \(node.name) starts with \(canLoseDisk ? "an empty disk" : "its disk for \(unproven)")")
        try await node.start()
        journal.count("fault emptyDisk", succeeded: canLoseDisk)
        try await waitForMembers()
    }

    /// Waits until the hosts have healed, and checks the sum of every tenant.
    func checkHealed() async throws {
        try await waitForAdditions()
        try await waitForMembers()
        for tenant in sums.keys.sorted() {
            try await journal.wait(until: "\(tenant) answers", about: tenant) { try await checkSum(of: tenant) }
        }
    }

    /// Alternately kills or suspends a host, and waits until the other two hosts have created a new tenant without it.
    private func silence(_ node: SoakNode) async throws {
        let known = Set(try await node.overview().servers.map { "\($0.cluster)" })
        let isSuspended = journal.successes(of: "create with a silent host").isMultiple(of: 2)
        journal.note("fault: \(isSuspended ? "suspend" : "kill") \(node.name), before its disk is erased")
        if isSuspended { node.signal(SIGSTOP) } else { try await node.stop() }
        try readLines()
        let old = known.union(sums.keys)
        try await journal.wait(until: "`create` makes a cluster while \(node.name) is silent", about: "failed") {
            try readLines()
            return !old.isSuperset(of: sums.keys)
        }
        journal.count("create with a silent host")
    }

    private func readLines() throws {
        for node in stage.nodes {
            for line in node.readNewLines() {
                let words = line.split(separator: " ").map(String.init)
                if words.first == "failed" { journal.count("create and add", succeeded: false) }
                guard words.count == 3, words[0] == "added", let sum = Int(words[2]) else { continue }
                if sums[words[1]] == nil { journal.count("new tenant") }
                guard sums[words[1], default: []].insert(sum).inserted else {
                    throw SoakFailure(
                        "\(words[1]) has acknowledged the sum \(sum) twice: "
                            + "a write is lost, or two clusters have the name", about: words[1])
                }
                additions[node.name, default: 0] += 1
                journal.count("create and add")
            }
        }
    }

    /// Checks that a consistent read of the tenant's counter includes all acknowledged additions.
    ///
    /// - Returns: whether the read succeeded.
    private func checkSum(of tenant: String) async throws -> Bool {
        let least = sums[tenant]?.max() ?? 0
        guard let sum = try? await client.counter(tenant).value() else { return false }
        guard sum >= least else {
            throw SoakFailure(
                "a consistent read of \(tenant) gives \(sum), but \(least) was acknowledged", about: tenant)
        }
        return true
    }

    private func answersQuery(_ name: String) async -> Bool {
        do {
            if name.hasPrefix("tenant-") {
                _ = try await client.counter(name).value()
            } else {
                _ = try await client.keyValue(name).get("key")
            }
            return true
        } catch { return false }
    }

    private func waitForAdditions() async throws {
        try readLines()
        let before = additions
        for node in stage.nodes {
            try await journal.wait(until: "\(node.name) adds to a tenant's sum", about: node.name) {
                try node.checkProcess()
                try readLines()
                return additions[node.name] != before[node.name]
            }
        }
    }

    /// Waits until the store and each tenant have a voting member on each host.
    private func waitForMembers() async throws {
        let names = sums.keys.sorted() + ["\(try Store.defaultID())"]
        for node in stage.nodes {
            var voting: Set<String> = []
            for name in names where !voting.contains(name) {
                try await journal.wait(until: "\(name) has a voter on \(node.name)", about: name) {
                    let servers = try await node.overview().servers.filter {
                        ["leader", "follower"].contains($0.state)
                    }
                    voting = Set(servers.map { "\($0.cluster)" })
                    return voting.contains(name)
                }
            }
        }
    }
}
