import FlotillaAccess
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that administrative requests are written to the node's log output, together with their caller.
@Suite struct AuditTests {
    @Test func `every request that needs the admin permission is logged`() throws {
        // These frames are not audited, because a restore sends thousands of them and is already logged when it begins.
        let parts: Set<FrameType> = [.restorePart, .restoreEntries]
        for vector in FrameVector.all {
            guard let type = FrameType(rawValue: vector.bytes[4]), case .clients(let right) = type.admission,
                type != .commands, type != .queries
            else { continue }
            let rig = try FrameRig()
            let client = rig.fleet.client(of: rig.fleet[1])
            rig.fleet[1].events = []
            client.send { $0.writeBytes(rig.frame(of: vector)) }
            rig.fleet.settle()
            let logged = rig.fleet[1].events.compactMap { event in
                if case .engine(.changeRequested(let caller, let type, _)) = event { "\(caller) \(type)" } else { nil }
            }
            let isAudited = right == .admin && !parts.contains(type)
            #expect(logged == (isAudited ? ["somebody \(type)"] : []), "\(vector)")
        }
    }

    @Test func `the audit event contains the caller's identity and address, and the cluster`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("kv", on: [1])
        let client = TestClient(fleet: fleet, node: fleet[1])
        let address = NodeAddress(host: "10.0.0.7", port: 5)
        let ops = try Speaker("client/ops")
        client.link = fleet[1].kernel.engine.accepted(as: ops, from: address).id
        client.hello()
        let kv = try #require(fleet.server("kv", on: 1))
        client.ask(.triggerElection(kv.uid))
        let caller = Caller(speaker: ops, address: address)
        #expect(
            fleet[1].events.contains(.engine(.changeRequested(caller, .triggerElection, of: kv.creation.clusterName))))
        #expect("\(caller)" == "client/ops at 10.0.0.7:5")
    }

    @Test func `an audit record contains the request's target and outcome`() throws {
        let fleet = try KernelFleet(1)
        let client = fleet.client(of: fleet[1])
        client.ask(.fleet(.drainNode(false)))
        client.ask(.controlServer(try ClusterName("c"), .stop, timeoutMilliseconds: 100))
        #expect(
            fleet[1].audits == [
                "somebody asks for drainNode (undrain node n1): succeeded",
                "somebody asks for controlServer of cluster c (stop c@n1): failed: node n1 has no member of cluster c",
            ])
    }

    @Test func `the outcome of a slow request is audited even if the client has disconnected`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let client = fleet.client(of: fleet[1])
        (fleet[1].audits, fleet[1].hasPromptDisk) = ([], false)
        client.ask(.deleteCluster(try fleet.servingLeader().server.uid, timeoutMilliseconds: 5_000))
        fleet.close(try #require(client.link), of: fleet[1])
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(fleet.run { fleet[1].audits.count == 2 })
        #expect(fleet[1].audits.map { $0.split(separator: ": ").last } == ["in progress", "succeeded"])
    }

    @Test(arguments: ["write *", "admin other"])
    func `resize, forget and forced shrink need the admin permission for the cluster`(right: String) throws {
        let (fleet, name) = (try KernelFleet(1), try ClusterName("c"))
        try fleet.start("c", on: [1])
        fleet[1].kernel.engine.setAccess(
            AccessRules(file: try AccessFile("client/app \(right)\nclient/ops admin c"), isEnforced: true))
        let actions: [HealingRequest.Action] = [
            .setIntent(try fleet.servingLeader().server.uid, Intent(voters: 1, isManaged: true)),
            .forgetCluster(name, isForced: true), .forceShrink(name, nil),
        ]
        for action in actions {
            fleet[1].events = []
            #expect(fleet.ask(action, at: 1, as: try Speaker("client/app"))?.failure?.code == .forbidden)
            #expect(fleet.ask(action, at: 1, as: try Speaker("client/ops"))?.failure?.code != .forbidden)
            #expect(
                fleet[1].events.count { if case .engine(.changeRequested(_, _, name)) = $0 { true } else { false } }
                    == 1)
        }
    }
}
