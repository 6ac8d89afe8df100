import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests `MachineUpgrade.manual`, in which clusters switch to a newer state machine version only after an operator's
/// approval, so that nodes can be rolled back until then.
@Suite struct UpgradeApprovalTests {
    private static let name = "versioned"
    private let fleet: KernelFleet

    init() throws {
        var configuration = KernelConfiguration()
        configuration.machineUpgrade = .manual
        fleet = try KernelFleet(3, machines: .versioned(FirstCode.self), configuration: configuration)
    }

    private func start(_ cluster: String = "c", machine: String = name, on numbers: [Int] = [1, 2, 3]) throws {
        try fleet.start(cluster, machine: machine, on: numbers)
        #expect(fleet.run { fleet.leader(of: cluster).map { isServing(cluster, on: $0) } ?? false })
    }

    private func isServing(_ cluster: String, on number: Int) -> Bool {
        fleet.server(cluster, on: number)?.core.readyToServe ?? false
    }

    private func restart(_ number: Int, with machines: MachineRegistry) throws {
        if fleet[number].isRunning { fleet.kill(fleet[number]) }
        fleet.machinesOfNodes[fleet[number].name] = machines
        try fleet.restart(fleet[number])
        fleet.run(milliseconds: 3_000)
    }

    private func add(_ amount: Int64) throws -> Int64? {
        #expect(fleet.waitForLeader())
        return try fleet.add(amount, at: try #require(fleet.leader(of: "c")))
    }

    private func versions(of cluster: String = "c") -> [MachineVersion?] {
        (1...3).map { fleet.server(cluster, on: $0)?.machineVersion }
    }

    private func ask(_ request: ClientRequest, _ number: Int) -> ClientResponse? {
        let client = fleet.client(of: fleet[number])
        let asked = client.ask(request)
        _ = fleet.run(atMost: 1_000) { client.response(asked) != nil }
        return client.response(asked)
    }

    private func approve(_ version: MachineVersion, on number: Int) -> ClientResponse? {
        ask(.approveVersions([Approval(machine: Self.name, version: version)]), number)
    }

    private func known(on number: Int) -> Approval? { fleet[number].approvals?.first { $0.machine == Self.name } }

    @Test func `nodes can be upgraded, rolled back and upgraded again without losing data`() throws {
        try start()
        var sum: Int64 = 0
        for machines in [MachineRegistry.versioned(SecondCode.self), .versioned(FirstCode.self)] {
            for number in 1...3 {
                try restart(number, with: machines)
                sum += 1
                #expect(try add(1) == sum)
                #expect(fleet.server("c", on: number)?.failure == nil && versions() == [0, 0, 0])
            }
        }
        for number in 1...3 { try restart(number, with: .versioned(SecondCode.self)) }
        try start("d")
        fleet.run(milliseconds: 1_500)
        #expect(versions(of: "d") == [0, 0, 0], "a new cluster can go back too")
        #expect(
            ask(.listVersions, 1)
                == .versions(
                    NodeVersions(
                        release: .current, isManual: true,
                        machines: [NodeVersions.Machine(name: Self.name, lowest: 0, highest: 2, approved: 0)])))
        for number in 1...3 { #expect(approve(2, on: number) == .done) }
        #expect(fleet.run { versions() == [2, 2, 2] && versions(of: "d") == [2, 2, 2] })
        #expect(try add(1) == sum + 1)
    }

    @Test func `a node that was down when the upgrade was approved learns of it from the others`() throws {
        try start()
        for number in 1...3 { try restart(number, with: .versioned(SecondCode.self)) }
        fleet.kill(fleet[3])
        #expect(approve(2, on: 1) == .done)
        fleet.run(milliseconds: 2_000)
        #expect(known(on: 2) == Approval(machine: Self.name, version: 2))
        #expect(versions().prefix(2) == [0, 0], "the third may come back with older code")
        try fleet.restart(fleet[3])
        #expect(fleet.run { versions() == [2, 2, 2] })
        #expect(known(on: 3) == Approval(machine: Self.name, version: 2))
    }

    @Test func `a node that joins with an empty disk and newer code does not approve a newer version`() throws {
        try start()
        for number in 1...2 { try restart(number, with: .versioned(SecondCode.self)) }
        fleet.kill(fleet[3])
        fleet.machinesOfNodes[fleet[3].name] = .versioned(SecondCode.self)
        try fleet.wipe(fleet[3], as: NodeID(high: 9, low: 9))
        fleet.run(milliseconds: 1_000)
        #expect(fleet.ask(.rebuildNode(fleet[3].name), at: 1) == .done)
        fleet.run(milliseconds: 1_000)
        try start("d", on: [3, 1, 2])
        fleet.run(milliseconds: 1_500)
        #expect(versions(of: "d") == [0, 0, 0])
    }

    @Test func `switching to manual upgrades approves the versions that clusters already run`() throws {
        fleet.configuration.machineUpgrade = .all
        for number in 1...3 { try restart(number, with: .versioned(SecondCode.self)) }
        try start()
        #expect(fleet.run { versions() == [2, 2, 2] })
        fleet.configuration.machineUpgrade = .manual
        for number in 1...3 { try restart(number, with: .versioned(ThirdCode.self)) }
        try start("d")
        #expect(fleet.run { versions(of: "d") == [2, 2, 2] } && versions() == [2, 2, 2])
        #expect(approve(3, on: 2) == .done)
        #expect(fleet.run { versions() == [3, 3, 3] })
    }

    /// The first release does not save approvals. Under that release, a cluster runs version 2 of one state machine,
    /// and no cluster runs the other state machine.
    @Test func `without saved approvals, running versions are approved, and otherwise the lowest version`() throws {
        var machines = MachineRegistry.versioned(SecondCode.self)
        machines.register(VersionedSum<SecondCode>.self, as: "other")
        fleet.configuration.machineUpgrade = .all
        for number in 1...3 { try restart(number, with: machines) }
        try start()
        fleet.run(milliseconds: 2_000)
        fleet.configuration.machineUpgrade = .manual
        for number in 1...3 {
            fleet.kill(fleet[number])
            fleet[number].approvals = nil
            try restart(number, with: machines)
        }
        try start("d")
        try start("e", machine: "other")
        fleet.run(milliseconds: 1_500)
        #expect(fleet.run { versions(of: "d") == [2, 2, 2] } && versions() == [2, 2, 2])
        #expect(versions(of: "e") == [0, 0, 0])
        #expect(known(on: 1) == Approval(machine: Self.name, version: 2))
    }

    @Test func `an approval request times out after a minute if the approval is not saved`() {
        fleet.run(milliseconds: 100)
        fleet[1].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        let asked = client.ask(.approveVersions([Approval(machine: Self.name, version: 1)]))
        fleet[1].hasPromptDisk = true
        fleet.run(milliseconds: 59_000)
        #expect(client.response(asked) == nil)
        fleet.run(milliseconds: 2_100)
        #expect(client.response(asked)?.failure?.code == .outcomeUnknown)
    }

    @Test func `an approval is confirmed once it is durable`() throws {
        fleet.run(milliseconds: 100)
        let node = fleet[1]
        node.hasPromptDisk = false
        let client = fleet.client(of: node)
        func end(_ result: Result<StorageOutcome.Value, StorageError>) throws {
            let job = try #require(node.jobs.last)
            node.jobs.removeLast()
            guard case .noteApprovals = job.work else {
                Issue.record("another job")
                return
            }
            node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: result))
            fleet.settle()
        }
        let request = ClientRequest.approveVersions([Approval(machine: Self.name, version: 1)])
        let first = client.ask(request)
        #expect(client.response(first) == nil)
        let noSpace = FileSystemError(operation: "write", path: "/data/approved.tmp", errno: 28)
        try end(.failure(StorageError(.fileSystem, "the disk is full", cause: noSpace)))
        guard case .error(let refusal)? = client.response(first) else {
            Issue.record("it is not refused")
            return
        }
        #expect(refusal.code == .busy && node.failure == nil)
        let second = client.ask(request)
        #expect(client.response(second) == nil)
        try end(.success(.done))
        #expect(client.response(second) == .done)
    }

    @Test func `version approvals converge regardless of the order in which they are merged`() {
        let told = [(3, true), (1, true), (0, false), (2, false)].map {
            Approval(machine: Self.name, version: MachineVersion($0.0), isAssumed: $0.1)
        }
        for first in told.indices {
            var book = ApprovalBook(RecoveredNode(nodeID: .none), isManual: true, .versioned(FirstCode.self))
            #expect(book.all == [Approval(machine: Self.name, version: 0, isAssumed: true)])
            for place in told.indices { _ = book.merge([told[(first + place) % told.count]]) }
            #expect(book.all == [told[3]])
            let isNews = book.merge(told)
            #expect(!isNews)
        }
    }
}
