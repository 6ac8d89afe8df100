import Flotilla
import Foundation

/// The fixture of the tree soak test: three nodes with a tree, and one client per node that runs bank transfers,
/// watches, leases and a trigger.
@MainActor final class SoakTree {
    private static let leaseSeconds = 3

    private let stage: SoakStage
    private let trees: [ClusterClient<Tree>]
    /// The number of the last transfer that each watch has seen (`watched`), that the trigger has handled
    /// (`triggered`), and that the tree has acknowledged (`acknowledged`).
    private var watched = [0, 0, 0]
    private var triggered: Int?
    private var acknowledged = 0

    private var journal: SoakJournal { stage.journal }

    init(on stage: SoakStage) async throws {
        self.stage = stage
        try await stage.startNodes(3)
        let clients = try (0..<3).map(stage.makeClient)
        try await stage.journal.wait(until: "the tree is started", about: "tree") {
            let settings = Tree.Settings(historySeconds: 300).encoded
            _ = try await clients[0].create("tree", of: Tree.self, settings: settings, on: stage.nodes.map(\.name))
            return true
        }
        trees = try clients.map { try $0.tree("tree") }
    }

    var writers: [SoakStage.Work] {
        trees.flatMap { tree -> [SoakStage.Work] in
            [
                { try await self.repeating("transfer") { try await self.transfer(in: tree) } },
                { try await self.repeating("lease") { try await self.holdLease(in: tree) } },
            ]
        }
    }

    /// The watches, triggers and projection that check the transfers. They run until they are cancelled.
    var readers: [SoakStage.Work] {
        trees.indices.flatMap { number -> [SoakStage.Work] in
            [{ try await self.watch(number) }, { try await self.runTrigger(in: self.trees[number]) }]
        } + [{ try await self.project() }]
    }

    /// Waits until all watches and the trigger have seen the last transfer, and all keys with a lease have been
    /// deleted.
    func checkEnd() async throws {
        try await journal.wait(until: "all readers are up to date", about: "tree") {
            let last = try await trees[0].get("/bank/transfers")?.json(Int.self) ?? 0
            try Self.require(last >= acknowledged, "transfer \(acknowledged) is lost")
            return try await trees[0].count("/held/*") == 0 && watched == [last, last, last] && triggered == last
        }
    }

    private nonisolated static func require(_ holds: Bool, _ fault: @autoclosure () -> String) throws {
        if !holds { throw SoakFailure(fault(), about: "tree") }
    }

    private func repeating(_ kind: String, _ work: @MainActor () async throws -> Void) async throws {
        while !stage.isTimeUp {
            do {
                try await work()
                journal.count(kind)
            } catch  where error is FlotillaError || error is LeaseLost { journal.count(kind, succeeded: false) }
            // The pause limits the load.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    private func transfer(in tree: ClusterClient<Tree>) async throws {
        let before = acknowledged
        let number = try await tree.transaction { tx in
            for (account, amount) in zip((0..<5).shuffled(), [7, -7]) {
                let path: TreePath = "/bank/accounts/\(account)"
                try tx.put(path, json: (try await tx.get(path)?.json(Int.self) ?? 0) + amount)
            }
            let number = (try await tx.get("/bank/transfers")?.json(Int.self) ?? 0) + 1
            try tx.put("/bank/transfers", json: number)
            return number
        }
        try Self.require(number > before, "transfer \(number) has followed \(before)")
        acknowledged = max(acknowledged, number)
    }

    /// Holds a lease for five seconds, and checks that its key exists for as long as `withLease` has not cancelled the
    /// work.
    private func holdLease(in tree: ClusterClient<Tree>) async throws {
        try await tree.withLease(.seconds(Self.leaseSeconds)) { [journal] lease in
            try await tree.put("/held/\(lease.id)", "", lifetime: .lease(lease))
            for _ in 0..<10 {
                try await Task.sleep(for: .milliseconds(500))
                guard try await !tree.exists("/held/\(lease.id)"), !Task.isCancelled else { continue }
                journal.report(SoakFailure("lease \(lease.id) has ended under its work", about: "tree"))
            }
        }
    }

    private func watch(_ number: Int) async throws {
        let watch = try await journal.value("a watch begins", about: "tree") {
            try await trees[number].watch("/bank/transfers", after: 1)
        }
        for try await change in watch {
            watched[number] += 1
            try Self.require(
                try change.new?.json(Int.self) == watched[number], "a watch lacks transfer \(watched[number])")
        }
    }

    private func runTrigger(in tree: ClusterClient<Tree>) async throws {
        try await tree.trigger(named: "audit", on: "/bank/transfers", lease: .seconds(Self.leaseSeconds)) {
            @MainActor change in
            let number = try change.new?.json(Int.self) ?? 0
            try Self.require(number <= (self.triggered ?? number) + 1, "the trigger has skipped to transfer \(number)")
            self.triggered = max(self.triggered ?? 0, number)
        }
    }

    private func project() async throws {
        try await trees[0].withProjection(of: "/bank/accounts/*", as: Int.self, timeout: SoakJournal.timeout) {
            accounts -> Void in
            while true {
                let values = accounts.values
                try Self.require(values.values.reduce(0, +) == 0, "a projection shows \(values)")
                try await accounts.wait(forRevision: accounts.revision + 1, timeout: SoakJournal.timeout)
            }
        }
    }
}
