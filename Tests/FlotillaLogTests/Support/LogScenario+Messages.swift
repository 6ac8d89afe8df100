import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaLog

func connection(_ pings: PingExchange = PingExchange(), isUp: Bool = false) -> ChunkConnection {
    ChunkConnection(node: NodeID(high: 1, low: 1), pings: pings, isUp: isUp)
}

/// Helpers that deliver messages from other members, and that trigger the related timeouts.
extension LogScenario {
    func address(from member: ServerUID) -> ConsensusAddress {
        ConsensusAddress(cluster: cluster, sender: member, target: server.uid)
    }

    func receiveOffer(_ index: LogIndex, from member: ServerUID = memberA) {
        store.receiveOffer(of: snapshotName(index), from: member, for: server)
    }

    func receiveChunk(
        of index: LogIndex, at offset: UInt64, from member: ServerUID = memberA,
        content: SnapshotPart.Content = fileChunk
    ) {
        let part = SnapshotPart(
            address: address(from: member), snapshot: snapshotName(index), position: .file(offset: offset),
            content: content)
        store.receive(part, for: server)
    }

    /// Receives and writes a snapshot that consists of one chunk.
    func receiveSnapshot(_ index: LogIndex) throws {
        receiveOffer(index)
        receiveChunk(of: index, at: 0)
        try finish("write \(index) at 0", with: .progress(nil))
    }

    @discardableResult
    func receiveRequest(
        for index: LogIndex, at position: SnapshotPosition = .file(offset: 0), from member: ServerUID = memberA,
        over link: ChunkConnection = connection()
    ) -> String {
        let request = SnapshotRequest(address: address(from: member), snapshot: snapshotName(index), position: position)
        return switch store.receive(request, for: server, over: link) {
        case .accepted: "accepted"
        case .memberLacksSpace: "member lacks space"
        case .unavailable(let reply): "\(reply.content)"
        }
    }

    func receiveEntries(_ bytes: ByteBuffer, first: LogIndex, from member: ServerUID = memberA) {
        store.receive(EntriesReply(address: address(from: member), first: first, entries: bytes), for: server)
    }

    func receiveEmptyReplies(for index: LogIndex, from members: [ServerUID] = [memberA, memberB]) {
        for member in members { receiveEntries(ByteBuffer(), first: index, from: member) }
    }

    /// Starts a repair of the first segment, and completes its examination with the given entries reported as missing.
    func findCorruption(at missing: [LogIndex]) throws {
        store.repair(server, segment: 1)
        try finish("examine 1...10", with: .examined(missing))
    }

    func checkTransfers(after seconds: Int) {
        advance(seconds: seconds)
        store.checkTransfers(of: server)
    }

    func checkRepairs(after seconds: Int) {
        advance(seconds: seconds)
        store.checkRepairs()
    }
}
