import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct HistoryTests {
    private let cluster = ClusterID(high: 1, low: 1)
    private let other = ServerUID(high: 9, low: 9)

    private func survivor(_ number: Int, level: FormatLevel = .histories) throws -> RaftServer {
        var members = try Scene(zones: "aaa", on: [0, 1, 2]).cluster.configuration
        members.formatLevel = level
        let member = members.members[number]
        var server = RaftServer(
            uid: member.uid, settings: RaftSettings(), recovered: .fresh(members), seed: UInt64(number), now: at(0))
        var actions = Actions()
        _ = try server.shrink(to: member, now: at(0), actions: &actions).get()
        return server
    }

    /// Returns three members that have each been shrunk to a cluster of their own: the reference member, a rival with
    /// the same term but a different history ID, and a member without a history ID.
    private func sides() throws -> [RaftServer] {
        [try survivor(0), try survivor(1), try survivor(0, level: .healing)]
    }

    private func end(by server: RaftServer) -> PeerMessage.DeletedCluster {
        var end = PeerMessage.DeletedCluster(cluster: cluster, index: LogIndex(9), term: server.term)
        end.history = History(of: server).id
        return end
    }

    @Test func `a shrunk member accepts a cluster deletion only if it has the same history ID`() throws {
        let sides = try sides()
        #expect(sides.map { History(of: sides[0]).accepts(end(by: $0)) } == [true, false, false])
        #expect(sides.map { History(of: $0).needsIdentity } == [false, false, true])
    }

    @Test func `only replicas with the leader's history ID are notified of their removal`() throws {
        let sides = try sides()
        let strays = sides.map { Stray(cluster: cluster, server: other, term: $0.term, history: History(of: $0).id) }
        #expect(strays.map(History(of: sides[0]).authority) == [.remove, .none, .release])
        let rivals = strays.map { stray in
            var line = PeerMessage.Leaderships.Cluster(cluster: cluster, server: other, term: stray.term, leader: nil)
            line.history = stray.history
            return History(of: sides[0]).isRival(line)
        }
        #expect(rivals == [false, true, false])
    }

    @Test func `an invitation to join is invalid if it has the history ID of a deleted cluster`() throws {
        let sides = try sides()
        let answers = sides.map { side in
            var invitation = PeerMessage.StartServer.Joining(member: side.configuration.members[0], term: side.term)
            invitation.history = History(of: side).id
            return History.outlives(invitation, end(by: sides[0]))
        }
        #expect(answers == [false, true, true])
    }
}
