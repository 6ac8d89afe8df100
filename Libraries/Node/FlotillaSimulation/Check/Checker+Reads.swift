import FlotillaConsensus
import FlotillaKernel
import FlotillaWire
import NIOCore

/// Checks that queries follow the ReadIndex protocol. This is stricter than checking linearizability, because a leader
/// that skips a step still returns the correct result most of the time.
extension Checker {
    /// Records and checks an outgoing message of a read round, the exchange in which a leader confirms its leadership
    /// before it answers queries.
    func hearRound(_ message: ConsensusMessage, _ address: ConsensusAddress, on host: Int) throws(Violation) {
        switch message {
        case .readRound(let round):
            let servers = world.computers[host].serving?.kernel?.hostedServers ?? []
            guard let leader = servers.first(where: { $0.uid == address.sender }) else { return }
            confirmations.asked(
                round, from: address.sender, of: address.cluster, by: leader.core.configuration,
                at: world.scheduler.now)
        case .readRoundReply(let round):
            if let promised = promises.term(of: address.sender), promised > round.term {
                throw Violation(
                    .promise, "n\(host + 1) confirms a leader of term \(round.term) after a promise in term \(promised)"
                )
            }
            confirmations.confirmed(round, by: address.sender, to: address.target, of: address.cluster)
        default: break
        }
    }

    /// Records which read-round requests (leadership confirmations for queries) have arrived at a node.
    func arrives(_ bytes: ByteBuffer, on host: Int) {
        var rest = bytes
        while let frame = FrameChaos.nextFrame(of: &rest) {
            guard frame.type == FrameType.readRound.rawValue else { continue }
            var body = frame.bytes
            body.moveReaderIndex(forwardBy: FrameHeader.byteCount)
            guard case (.readRound(let round), let address)? = decode(.readRound, body, from: host) else { continue }
            confirmations.reached(round, address.target, from: address.sender, of: address.cluster)
        }
    }

    /// Checks the result of a linearizable query. The result must reflect every entry that any member knew to be
    /// committed when the query was made. A majority must also have confirmed some leader in a read round that began
    /// after that time.
    func answered(_ attempt: Attempt, at index: LogIndex, cluster: ClusterID) {
        if let before = attempt.committedBefore, before.cluster == cluster, index < before.index {
            world.fail(
                .linearizability,
                "\(attempt.work) is answered as of entry \(index), but \(before.index) was committed when it was asked")
        }
        // Include the configurations of nodes that have gone down, because such a node may have sent the result before
        // it stopped.
        let name = world.clusterNames[attempt.cluster]
        let configurations = configurations(of: name)
        // Skip the check for a confirmed leader if the cluster has had a single voter at any time since the query was
        // made. A single voter needs no leadership confirmation, and its result may have been in flight for a long
        // time.
        guard configurations.allSatisfy({ $0.voters.count > 1 }), lastAlone[name] ?? 0 < attempt.invoked,
            !confirmations.isConfirmed(cluster, since: attempt.invoked, others: configurations)
        else { return }
        world.fail(.linearizability, "\(attempt.work) is answered though no majority has confirmed a leader since")
    }
}
