import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// One encoded frame from the reference test vectors in `Tests/Vectors/wire`.
struct FrameVector: Sendable, CustomTestStringConvertible {
    let name: String
    let bytes: [UInt8]
    var testDescription: String { name }

    /// All reference test vectors, sorted by name.
    static let all: [FrameVector] = {
        let tests = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent()
        let folder = tests.appendingPathComponent("Vectors/wire")
        // If the folder cannot be read, the list is empty, which makes the tests that need vectors fail.
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
        return names.sorted().compactMap { name in
            let text = try? String(contentsOf: folder.appendingPathComponent(name), encoding: .utf8)
            let lines = text?.split(separator: "\n").filter { !$0.hasPrefix("#") } ?? []
            let bytes = lines.flatMap { $0.split(separator: " ") }.compactMap { UInt8($0, radix: 16) }
            return FrameVector(name: name.replacing(".hex", with: ""), bytes: bytes)
        }
    }()
}

/// A fixture that sends raw frames to node 1, posing either as a client or as another node.
///
/// The cluster `kv` has members on nodes 1, 2 and 3. Node 3 is killed, so that the tests can send frames in its name.
/// The cluster `other` has a single member on node 1.
final class FrameRig {
    enum Sender: CaseIterable {
        case client
        case node
    }

    let fleet: KernelFleet
    private let cluster: ClusterID
    /// The UIDs of the members of `kv`, in node order.
    private let servers: [ServerUID]
    private let other: ServerUID
    private var links: [Sender: LinkID] = [:]

    init() throws {
        let fleet = try KernelFleet(3)
        self.fleet = fleet
        try fleet.start("kv", machine: "kv", on: [1, 2, 3])
        try fleet.start("other", on: [1])
        let members = try (1...3).map { try #require(fleet.server("kv", on: $0)) }
        servers = members.map(\.uid)
        cluster = members[0].creation.clusterID
        other = try #require(fleet.server("other", on: 1)).uid
        fleet.kill(fleet[3])
    }

    var kernel: Kernel { fleet[1].kernel }

    /// Whether node 1's member of `kv` has halted or no longer runs.
    var isSpent: Bool { fleet.server("kv", on: 1).map { $0.failure != nil } ?? true }

    /// Returns whether node 1 still applies commands for the cluster `other`, to which no test frame is addressed.
    func servesOther() -> Bool {
        let client = fleet.client(of: fleet[1])
        let number = client.add(1, to: other)[0]
        return client.results[number] != nil
    }

    // MARK: Frames

    /// Returns the encoded handshake frames of node 3.
    func hello() -> [UInt8] {
        let node = fleet[3]
        let identity = Hello.Node(id: node.id, name: node.name, incarnation: node.incarnation, address: node.address)
        var buffer = ByteBuffer()
        buffer.writeFrame(.hello) {
            Hello(role: .peer(identity, .log, Hello.Start()), features: Hello.nodeFeatures).encode(into: &$0)
        }
        let introduction = PeerMessage.Introduction(reason: .dialled, hasPeers: true, up: [node.id])
        let roster = PeerMessage.roster(
            .init(roster: node.kernel.roster, willingness: .willing, introduction: introduction))
        buffer.writeFrame(roster.frameType) { roster.encodeBody(into: &$0) }
        return Array(buffer.readableBytesView)
    }

    /// Returns the vector's frame with its sample IDs replaced by the IDs of this fleet. A Raft message is always
    /// addressed to the member on node 1.
    func frame(of vector: FrameVector) -> [UInt8] {
        func identity(_ identifier: some UniqueIdentifier) -> [UInt8] {
            var buffer = ByteBuffer()
            buffer.writeIdentifier(identifier)
            return Array(buffer.readableBytesView)
        }
        func uid(_ number: UInt64) -> [UInt8] {
            identity(ServerUID(high: 0xb0b1_b2b3_b4b5_b6b7, low: 0xb8b9_babb_bcbd_be00 + number))
        }
        var bytes = vector.bytes
        let isForSecond = bytes.count >= 64 && bytes[48..<64].elementsEqual(uid(2))
        let own = isForSecond ? [2, 0, 1] : [0, 2, 1]
        for (place, server) in own.enumerated() {
            bytes.replace(uid(UInt64(place + 1)), with: identity(servers[server]))
            let node = NodeID(high: 0xa0a1_a2a3_a4a5_a6a7, low: 0xa8a9_aaab_acad_ae01 + UInt64(place))
            bytes.replace(identity(node), with: identity(fleet.nodes[place].id))
        }
        let sample = ClusterID(high: 0xc0c1_c2c3_c4c5_c6c7, low: 0xc8c9_cacb_cccd_cecf)
        bytes.replace(identity(sample), with: identity(cluster))
        return bytes
    }

    /// Delivers `bytes` to node 1. If the node rejects the bytes, the connection is closed, and the next call opens a
    /// new connection.
    func send(_ bytes: [UInt8], by sender: Sender) throws {
        let link = try open(sender)
        var buffer = ByteBuffer(bytes: bytes)
        // Ignore errors, because the node may reject the bytes as long as it does not crash.
        let isRead = (try? kernel.engine.receive(&buffer, on: link)) != nil && buffer.readableBytes == 0
        if !isRead { close(sender) }
    }

    /// Sends a Raft message to node 1's member of `kv`, posing as the member on node 3.
    func send(_ message: ConsensusMessage, _ entries: [UInt8] = []) throws {
        let address = ConsensusAddress(cluster: cluster, sender: servers[2], target: servers[0])
        var buffer = ByteBuffer()
        message.encodeFrame(to: address, entryBytes: entries.count, into: &buffer)
        try send(Array(buffer.readableBytesView) + entries, by: .node)
    }

    private func open(_ sender: Sender) throws -> LinkID {
        if let id = links[sender], let link = kernel.engine.links[id] {
            switch link.role {
            case .client: return id
            case .peer(let peer) where peer.isUp && peer.link === link: return id
            default: close(sender)
            }
        }
        let link = kernel.engine.accepted().id
        links[sender] = link
        var client = ByteBuffer()
        client.writeFrame(.hello) { Hello(role: .client(1)).encode(into: &$0) }
        var hello = sender == .client ? client : ByteBuffer(bytes: hello())
        try kernel.engine.receive(&hello, on: link)
        return link
    }

    private func close(_ sender: Sender) {
        if let link = links.removeValue(forKey: sender) { kernel.engine.closed(link, reason: "the test has closed it") }
    }
}

extension [UInt8] {
    /// Replaces every occurrence of `old` with `new`, which must have the same length.
    fileprivate mutating func replace(_ old: [UInt8], with new: [UInt8]) {
        var place = 0
        while place + old.count <= count {
            let end = place + old.count
            if self[place..<end].elementsEqual(old) {
                replaceSubrange(place..<end, with: new)
                place = end
            } else {
                place += 1
            }
        }
    }

    /// Returns a copy of the bytes with `number` written at offset `place` in little-endian order.
    func with(_ number: some FixedWidthInteger, at place: Int) -> [UInt8] {
        var changed = self
        Swift.withUnsafeBytes(of: number.littleEndian) { changed.replaceSubrange(place..<place + $0.count, with: $0) }
        return changed
    }
}
