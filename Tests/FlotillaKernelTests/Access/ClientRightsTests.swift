import FlotillaAccess
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how the access file restricts clients that authenticate with certificates.
@Suite struct ClientRightsTests {
    private func fleet(_ file: String, isEnforced: Bool = true) throws -> KernelFleet {
        let fleet = try KernelFleet(1)
        try fleet.start("kv", on: [1])
        try fleet.start("other", on: [1])
        fleet[1].kernel.engine.setAccess(AccessRules(file: try AccessFile(file), isEnforced: isEnforced))
        return fleet
    }

    private func forbidden(_ fleet: KernelFleet) -> [String] {
        fleet[1].events.compactMap { if case .engine(.requestForbidden(_, let reason, _)) = $0 { reason } else { nil } }
    }

    @Test func `a client can perform only the operations that the access file permits`() throws {
        let fleet = try fleet("client/app write kv")
        let client = try fleet.client(of: fleet[1], as: Speaker("client/app"))
        let (kv, other) = (try #require(fleet.server("kv", on: 1)), try #require(fleet.server("other", on: 1)))
        for _ in 0..<2 {
            let (done, refused) = (client.add(1, to: kv.uid)[0], client.add(1, to: other.uid)[0])
            #expect(client.results[done] != nil)
            #expect(client.rejections[refused]?.code == .forbidden)
            #expect(
                client.rejections[refused]?.message
                    == "client/app may not write to cluster other: it has no permissions")
        }
        let request = client.ask(.deleteCluster(kv.uid, timeoutMilliseconds: 1_000))
        let reason = "client/app may not administer cluster kv: it has observe, read, write"
        #expect(client.responses[request] == .error(FlotillaError(.forbidden, reason)))
        #expect(kv.core.endIndex == nil && other.applied < kv.applied)
    }

    /// Returns the bytes of a sample frame. A frame that addresses a member on another node is redirected to the member
    /// on node 1.
    private func frame(of vector: FrameVector, in rig: FrameRig) -> [UInt8] {
        let members = (1...3).compactMap { rig.fleet.server("kv", on: $0)?.uid }.map { uid in
            var buffer = ByteBuffer()
            buffer.writeIdentifier(uid)
            return Array(buffer.readableBytesView)
        }
        var frame = rig.frame(of: vector)
        if frame.count >= 32, members.contains(Array(frame[16..<32])) {
            frame.replaceSubrange(16..<32, with: members[0])
        }
        return frame
    }

    @Test func `every frame type that needs a permission is rejected if the client lacks it`() throws {
        let rig = try FrameRig()
        rig.kernel.engine.setAccess(AccessRules(file: try AccessFile("client/app observe nothing"), isEnforced: true))
        var refused: Set<FrameType> = []
        for vector in FrameVector.all {
            guard let type = FrameType(rawValue: vector.bytes[4]), case .clients = type.admission else { continue }
            let client = try rig.fleet.client(of: rig.fleet[1], as: Speaker("client/app"))
            rig.fleet.run(milliseconds: 1_000)
            rig.fleet[1].events = []
            client.send { $0.writeBytes(self.frame(of: vector, in: rig)) }
            rig.fleet.settle()
            #expect(forbidden(rig.fleet).count == 1, "\(vector)")
            refused.insert(type)
        }
        let all = FrameType.allCases.filter { if case .clients = $0.admission { true } else { false } }
        #expect(refused == Set(all))
    }

    @Test(arguments: Right.allCases)
    func `a permission allows only frames that need that or a lesser permission`(right: Right) throws {
        let rig = try FrameRig()
        rig.kernel.engine.setAccess(
            AccessRules(file: try AccessFile("client/app \(right.rawValue) *"), isEnforced: true))
        for vector in FrameVector.all {
            guard let type = FrameType(rawValue: vector.bytes[4]), case .clients(let wanted) = type.admission else {
                continue
            }
            let client = try rig.fleet.client(of: rig.fleet[1], as: Speaker("client/app"))
            let before = rig.kernel.engine.forbidden.count
            var frame = ByteBuffer(bytes: frame(of: vector, in: rig))
            // Ignore protocol errors, because a permitted frame may still be invalid in this context.
            if let link = client.link { _ = try? rig.kernel.engine.receive(&frame, on: link) }
            let isRefused = rig.kernel.engine.forbidden.count > before
            #expect(isRefused == !right.withIncluded.include(wanted), "\(vector)")
            rig.fleet.settle()
        }
    }

    @Test func `a permission for one cluster does not allow requests about the whole node`() throws {
        let fleet = try fleet("client/app admin kv")
        let client = try fleet.client(of: fleet[1], as: Speaker("client/app"))
        for request in [ClientRequest.listClusters(after: nil), .overview(after: nil, limit: 0), .listVersions] {
            let reason = "client/app may not observe all clusters: for all clusters it has no permissions"
            let asked = client.ask(request)
            #expect(client.response(asked) == .error(FlotillaError(.forbidden, reason)))
        }
        // Listing the nodes is always allowed, because clients need the list to find their cluster.
        let asked = client.ask(.listNodes(after: nil))
        guard case .nodes? = client.response(asked) else {
            Issue.record("the nodes are secret")
            return
        }
    }

    @Test func `a client that loses its write permission stops receiving session messages`() throws {
        let rig = try ScriptedRig(1)
        let session = try rig.session(at: 1)
        func allow(_ right: Right) throws {
            let file = try AccessFile("client/app \(right.rawValue) *")
            rig.fleet[1].kernel.engine.setAccess(AccessRules(file: file, isEnforced: true))
        }
        func send(_ serial: UInt64) throws {
            try rig.run("send \(serial)", CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial))
        }
        try allow(.write)
        let client = try rig.fleet.client(of: rig.fleet[1], as: Speaker("client/app"))
        let keepAlive = ClientRequest.keepSessions(try rig.uid(1), [session])
        let first = client.ask(keepAlive)
        #expect(client.response(first) == .done)
        try send(1)
        #expect(client.events[SessionID(session)]?.count == 1)
        try allow(.read)
        try send(2)
        #expect(client.events[SessionID(session)]?.count == 1)
        try allow(.write)
        let second = client.ask(keepAlive)
        #expect(client.response(second) == .done)
        // The third event is `deposed`, which tells the client that it may have missed messages.
        #expect(client.events[SessionID(session)]?.count == 3)
        #expect(client.events[SessionID(session)]?.last == .deposed)
    }

    @Test func `connections of clients with all permissions skip the permission checks`() throws {
        let fleet = try fleet("client/app admin *\nclient/b read *")
        for (name, isLimited) in [("client/app", false), ("node/n7", false), ("client/b", true)] {
            let client = try fleet.client(of: fleet[1], as: Speaker(name))
            let link = try #require(client.link.flatMap { fleet[1].kernel.engine.links[$0] })
            let role = if case .limitedClient = link.role { true } else { false }
            #expect(role == isLimited, "\(name)")
        }
    }

    @Test func `an access file that is not enforced rejects nothing, but logs the violations`() throws {
        let fleet = try fleet("client/b read kv", isEnforced: false)
        let client = try fleet.client(of: fleet[1], as: Speaker("client/app"))
        let kv = try #require(fleet.server("kv", on: 1))
        let added = client.add(1, to: kv.uid)[0]
        #expect(client.results[added] != nil)
        #expect(
            forbidden(fleet) == [
                "the access file of node n1 gives client/app no permissions",
                "client/app may not write to cluster kv: it has no permissions",
            ])
        #expect(fleet[1].kernel.engine.forbidden.count == 2)
    }

    @Test func `a changed access file applies to connections that are already open`() throws {
        let fleet = try fleet("client/app write *")
        let client = try fleet.client(of: fleet[1], as: Speaker("client/app"))
        let kv = try #require(fleet.server("kv", on: 1))
        let added = client.add(1, to: kv.uid)[0]
        #expect(client.results[added] != nil)
        fleet[1].kernel.engine.setAccess(AccessRules(file: try AccessFile("client/app read *"), isEnforced: true))
        let refused = client.add(1, to: kv.uid)[0]
        #expect(client.rejections[refused]?.code == .forbidden)
        fleet[1].kernel.engine.setAccess(AccessRules(file: try AccessFile("client/b read *"), isEnforced: true))
        fleet.settle()
        let reason = "the access file of node n1 gives client/app no permissions"
        #expect(client.responses[0] == .error(FlotillaError(.forbidden, reason)))
    }

    @Test func `a node without any permission is disconnected and cannot reconnect`() throws {
        let fleet = try KernelFleet(3)
        for node in fleet.nodes { fleet.speakers[node.name] = .certified(.node(node.name)) }
        fleet.run(milliseconds: 500)
        let rules = AccessRules(file: try AccessFile("node/n3 none *"), isEnforced: true)
        for number in 1...2 { fleet[number].kernel.engine.setAccess(rules) }
        fleet.run(milliseconds: 2_000)
        for number in 1...2 {
            let up = fleet[number].kernel.peers.filter(\.isUp).map(\.name)
            #expect(up == [fleet[3 - number].name])
        }
    }

    @Test func `only ten forbidden requests per second are logged, followed by a count of the rest`() throws {
        let fleet = try fleet("client/app read kv")
        let client = try fleet.client(of: fleet[1], as: Speaker("client/app"))
        let kv = try #require(fleet.server("kv", on: 1))
        for _ in 0..<30 { _ = client.add(1, to: kv.uid) }
        fleet.run(milliseconds: 2_500)
        _ = client.add(1, to: kv.uid)
        #expect(forbidden(fleet).count == 11)
        #expect(fleet[1].events.contains(.engine(.moreRequestsForbidden(20))))
    }
}
