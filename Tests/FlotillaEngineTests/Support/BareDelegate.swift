import FlotillaConsensus
import FlotillaEngine
import FlotillaWire
import NIOCore
import Testing

/// The least that an engine needs above it: this delegate admits every connection, and has no rules of its own.
final class BareDelegate: EngineDelegate {
    private let engine: Engine

    init(of engine: Engine) {
        self.engine = engine
        engine.attach(self)
    }

    func receiveHandshake(_ header: FrameHeader, _ body: ByteBuffer, on link: Link, dialled: Peer?) throws(WireError) {
        var reader = WireReader(body)
        let hello = try Hello(from: &reader)
        engine.accept(hello, on: link)
        guard case .peer(let node, _, let start) = hello.role else {
            return engine.admitClient(on: link, correlation: header.correlation)
        }
        if dialled == nil {
            let own = Hello.Role.peer(engine.identity, .log, engine.start)
            engine.sendHello(.welcome, as: own, correlation: header.correlation, on: link)
        }
        engine.admitPeer(node, start, willingness: .willing, on: link, dialled: dialled)
    }

    func receiveRequest(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) {
        Issue.record("a request of type \(header.type) has reached the delegate")
    }

    func receive(_ message: FleetMessage, from peer: Peer, on link: Link) {
        Issue.record("an engine has sent a message for the fleet: \(message)")
    }

    func checkGate(of server: HostedServer) { engine.removeGate(of: server) }

    func admitNode(of member: Member) -> Bool { true }
    func peerIsComingUp(_ peer: Peer, isNewConnection: Bool) {}
    func peerCameUp(_ peer: Peer, isNewConnection: Bool) {}
    func peerWentDown(_ peer: Peer) {}
    func admit(_: ConsensusMessage, from sender: ServerUID, on peer: Peer, for server: HostedServer) -> Bool { true }
    func receivedMessage(forMissing address: ConsensusAddress, from peer: Peer) {}
    func hasOtherHistory(_ belief: PeerMessage.Leaderships.Cluster, than server: HostedServer) -> Bool { false }
    func peer(_ peer: Peer, hasListed clusters: [ClusterID]) {}
    func memberIsNotListed(_ member: ServerUID, of server: HostedServer, on peer: Peer) {}
    func memberIsRunning(_ member: ServerUID, of server: HostedServer) {}
    func memberLacksSpace(_ member: ServerUID, of server: HostedServer, on peer: Peer) {}
    func roleChanged(_ role: Role, of server: HostedServer) {}
    func leaderBecameKnown(to server: HostedServer) {}
    func clusterEndTruncated(of server: HostedServer) {}
    func versionToRun(_ server: HostedServer) -> MachineVersion { server.machineVersion }
    func changeIsDurable(_ change: MemberLifeChange) {}
    func memoryForSnapshot(of server: HostedServer) -> Int? { nil }
    func endRestore(of server: HostedServer, needing bytes: Int) -> Bool { false }
    func pendingWork(of server: HostedServer) -> PendingWork { .none }
    func answerChangeWaiters(of server: HostedServer) {}
    func finishTurn(of server: HostedServer) -> Bool { false }
}
