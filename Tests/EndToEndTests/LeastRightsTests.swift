import Foundation
import TestSupport
import Testing

/// Each command works with the permission that docs/operate/security.md names for it, and needs no other.
@Suite(.serialized, .withoutCertificates("its fleets have certificates of their own"), .realProcesses)
struct LeastRightsTests {
    /// For each command in the table of `docs/operate/security.md`, the name of the client that has exactly the
    /// documented permission, such as `read` or `admin-all`.
    private let clients: [String: String]

    init() throws {
        let file = Binaries.repository.appending(path: "docs/operate/security.md")
        let page = try String(contentsOf: file, encoding: .utf8)
        let rows = page.matches(of: /\n\| `(\w+)` on (the cluster|`\*`) \| (.*) \|/)
        clients = Dictionary(
            uniqueKeysWithValues: rows.flatMap { row in
                row.3.matches(of: /`([a-z -]+)`/).map { (String($0.1), row.2 == "`*`" ? "\(row.1)-all" : "\(row.1)") }
            })
    }

    // Each line is one step: a command line, followed by `=>` and the expected exit status if that is not 0. `FILE`
    // stands for a path, and `N2` for the address of n2.
    private static let data = """
        cluster start orders --size 1
        put a 1 --cluster orders
        get a --cluster orders
        list --cluster orders
        export FILE --cluster orders
        import FILE --cluster orders
        delete a --cluster orders
        bench --seconds 0.1 --warm-up 0 --in-flight 1 --cluster orders
        snapshot orders
        state --cluster orders
        log --cluster orders
        cluster delete orders
        cluster delete orders-none => 1
        get a --cluster orders-none => 1
        cluster start orders-t --machine tree --size 1
        put /a 1 --cluster orders-t
        tree --cluster orders-t
        watch --after 1 --count 1 --cluster orders-t
        history --cluster orders-t
        history --compact 2 --cluster orders-t
        history --raise 9 --cluster orders-t
        limits --cluster orders-t
        limits --max-bytes 1000000 --cluster orders-t
        cluster start orders-c --machine counter --size 1
        counter add 1 --cluster orders-c
        counter get --cluster orders-c
        cluster start orders-l --machine locks --size 1
        lock door --cluster orders-l -- true
        cluster start orders-q --machine queue --size 1
        queue enqueue a --cluster orders-q
        queue enqueue b --cluster orders-q
        queue peek --cluster orders-q
        queue status --cluster orders-q
        queue settle 1 --cluster orders-q
        queue consume --count 1 --cluster orders-q
        queue consume --settle --cluster orders-q
        queue enqueue c --cluster orders-q
        queue take --cluster orders-q
        queue hide 3:1 --for 60 --cluster orders-q
        queue remove 3 --cluster orders-q
        queue enqueue d --cluster orders-q
        queue work --until-empty --cluster orders-q -- true
        queue options --cluster orders-q
        queue dead --cluster orders-q
        queue revive 9 --cluster orders-q => 1
        queue drop 9 --cluster orders-q => 1
        queue purge --yes --cluster orders-q
        queue limits --cluster orders-q
        queue limits --deliveries-max 3 --cluster orders-q
        """

    private static let members = """
        cluster start orders --members n1
        trigger-election n1 --cluster orders
        cluster resize orders --size 1
        cluster unfreeze orders
        cluster forget orders => 1
        member add orders@n3
        member move orders@n3 N2
        member add orders@n3
        member list --cluster orders
        transfer-leadership n2 --cluster orders
        leader --wait --cluster orders
        snapshot orders --node n3
        server stop orders@n3
        server start orders@n3
        server restart orders@n3
        member remove orders@n3 --stop
        server delete orders@n3
        server shrink orders@n1 --yes => 1
        kill n2
        server shrink orders@n1
        server shrink orders@n1 --yes
        put a 1 --cluster orders
        kill n3
        get a --cluster orders-none => 4
        """

    private static let nodes = """
        store start orders
        store start orders --endpoints N2
        store join N2 orders
        store wait orders
        store members orders
        store nodes orders
        store list
        store reset orders
        cluster list
        overview
        node status
        node ready n3 --wait
        node can-stop n3 --wait
        node drain n3
        node undrain n3
        node meet n1 n2=N2
        node rebuild n3 => 1
        upgrade status
        upgrade finish
        rebalance --leaders-only
        node decommission n3
        store stop orders --endpoints N2
        health => 1
        node forget n3 => 1
        """

    /// Returns the longest command in the permission table that is a prefix of `step`.
    private func command(of step: Substring) -> String? {
        clients.keys.filter { "\(step) ".hasPrefix("\($0) ") }.max { $0.count < $1.count }
    }

    @Test func `every command that contacts a node is in the permission table and is tested`() async throws {
        struct Help: Decodable { var command: Command }
        struct Command: Decodable {
            var commandName: String
            var subcommands: [Command]?
            var lines: [String] { subcommands?.flatMap(\.lines).map { "\(commandName) \($0)" } ?? [commandName] }
        }
        let dump = try await run("flotilla", ["--experimental-dump-help"]).output
        let all = try #require(try JSONDecoder().decode(Help.self, from: Data(dump.utf8)).command.subcommands)
        let local: Set = ["certs create", "certs show", "doctor", "help"]
        #expect(Set(all.flatMap(\.lines)).subtracting(clients.keys) == local)
        let steps = [Self.data, Self.members, Self.nodes].flatMap { $0.split(separator: "\n") }
        #expect(Set(clients.keys).subtracting(steps.compactMap(command)).isEmpty)
    }

    @Test func `data commands need only one permission`() async throws { try await follow(Self.data, onNodes: 1) }

    @Test func `member commands need only one permission`() async throws { try await follow(Self.members, onNodes: 3) }

    @Test func `node commands need only one permission`() async throws { try await follow(Self.nodes, onNodes: 3) }

    private func follow(_ steps: String, onNodes count: Int) async throws {
        try await CertificateFolder.with { certificates in
            let names = Set(clients.values).sorted()
            let made = try await run(
                "flotilla", ["certs", "create", certificates.path, "--client", names.joined(separator: ",")])
            try #require(made.status == 0, "\(made.error)")
            let rights = names.map {
                "client/\($0) " + ($0.hasSuffix("-all") ? "\($0.dropLast(4)) *" : "\($0) orders*")
            }
            try certificates.put(rights.joined(separator: "\n"), "access")
            let access = ["--access-file", certificates.directory("access")]
            try await LocalCluster.with(count, flags: access, ownFlags: certificates.flags) { fleet in
                for step in steps.split(separator: "\n") { try await performStep(step, fleet, certificates) }
            }
        }
    }

    private func performStep(_ step: Substring, _ fleet: LocalCluster, _ certificates: CertificateFolder) async throws {
        if step.hasPrefix("kill ") { return try await fleet[String(step.dropFirst(5))].killed() }
        let client = try #require(command(of: step).flatMap { clients[$0] }, "\(step)")
        let parts = step.components(separatedBy: " => ")
        let words = parts[0].components(separatedBy: " ").map { word in
            word == "FILE" ? certificates.directory("keys.tsv") : word.replacing(/N2/) { _ in "\(fleet.endpoints[1])" }
        }
        let endpoints = words.contains("--endpoints") ? [] : ["--endpoints", "\(fleet.endpoints[0])"]
        let ran = try await run(
            "flotilla",
            ["--certs-dir", certificates.directory("client/\(client)"), "--timeout", "20"] + endpoints + words)
        let isAsExpected = "\(ran.status)" == parts.dropFirst().first ?? "0" && !ran.error.contains("may not")
        #expect(isAsExpected, "\(step) as \(client) ends with \(ran.status): \(ran.error)")
    }
}
