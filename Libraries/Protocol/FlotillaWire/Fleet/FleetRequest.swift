import NIOCore

/// A request about the cluster names and nodes of the whole fleet.
package enum FleetRequest: Equatable, Sendable {
    /// Asks the node to search all nodes for a cluster name. The response is `search`, which is sent as soon as a
    /// member of a fully created cluster is found. If no member is found, the response proposes `size` nodes for a new
    /// cluster.
    case findCluster(ClusterName, size: UInt8)
    /// Lists one page of the node's members, whether or not they are running. The page is sorted by cluster name and
    /// starts after the given name. The response is `servers`.
    case listServers(after: ClusterName?)
    /// Lists the node's members for one cluster name, and asks whether the node knows that the cluster with the given
    /// ID was deleted. The response is `servers`.
    case inspectCluster(ClusterName, ClusterID?)
    /// Asks which of the node's members have changed. `after` is the number from the previous response. The response is
    /// `changes`.
    ///
    /// The request also renews the connection's holds on Raft logs (see `ArchiveRequest.readLog`).
    case listChanges(after: UInt64)
    /// Asks for the node's copy of the `Roster`, the fleet's table of nodes. The response is `roster`.
    case readRoster
    /// Sets a node's administrative state (its mark) to `active`, `leaving` or `empty`. The response is `roster` once
    /// the mark is durable on the receiver.
    ///
    /// If `count` is 0, the mark overwrites the mark in the receiver's roster. Otherwise the mark is merged as if a
    /// peer had sent it. Only a leaving node without members can be marked as empty, and the request must be sent to
    /// that node.
    case markNode(NodeID, NodeMark, count: UInt64)
    /// Asks the node to announce that it should temporarily host no leaders (`true`), or that it accepts leaders again
    /// (`false`). The response is `done`.
    case drainNode(Bool)
    /// Works like `ClientRequest.controlServer`, but acts only on the member with the given ID. Deleting a member that
    /// no longer exists succeeds.
    case controlServer(ClusterName, ServerUID, ServerControl, timeoutMilliseconds: UInt32)
    /// Approves a format level for all nodes. The response is `roster` once the receiver has adopted the level.
    case approveFormatLevel(FormatLevel)

    package var frameType: FrameType {
        switch self {
        case .findCluster: .findCluster
        case .listServers: .listServers
        case .inspectCluster: .inspectCluster
        case .listChanges: .listChanges
        case .readRoster: .readRoster
        case .markNode: .markNode
        case .drainNode: .drainNode
        case .controlServer: .controlServerByUID
        case .approveFormatLevel: .approveFormatLevel
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .findCluster(let name, let size):
            buffer.writeText(name.description)
            buffer.writeLittle(size)
        case .listServers(let name):
            buffer.writeBool(name != nil)
            if let name { buffer.writeText(name.description) }
        case .inspectCluster(let name, let cluster):
            buffer.writeText(name.description)
            buffer.writeIdentifier(optional: cluster)
        case .listChanges(let number): buffer.writeLittle(number)
        case .readRoster: break
        case .markNode(let node, let mark, let count):
            buffer.writeIdentifier(node)
            buffer.writeLittle(mark.rawValue)
            buffer.writeLittle(count)
        case .drainNode(let isDrained): buffer.writeBool(isDrained)
        case .controlServer(let name, let server, let control, let timeout):
            buffer.writeText(name.description)
            buffer.writeIdentifier(server)
            buffer.writeLittle(control.rawValue)
            buffer.writeLittle(timeout)
        case .approveFormatLevel(let level): buffer.writeLittle(level.rawValue)
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> FleetRequest? {
        var reader = WireReader(body)
        switch type {
        case .findCluster: return .findCluster(try reader.clusterName(), size: try reader.integer())
        case .listServers: return .listServers(after: try reader.bool() ? try reader.clusterName() : nil)
        case .inspectCluster: return .inspectCluster(try reader.clusterName(), try reader.optionalIdentifier())
        case .listChanges: return .listChanges(after: try reader.integer())
        case .readRoster: return .readRoster
        case .markNode:
            return .markNode(
                try reader.identifier(), try reader.choice("mark of a node"),
                count: try reader.position(as: "count of marks"))
        case .drainNode: return .drainNode(try reader.bool())
        case .controlServerByUID:
            return .controlServer(
                try reader.clusterName(), try reader.identifier(), try ServerControl(from: &reader),
                timeoutMilliseconds: try reader.integer())
        case .approveFormatLevel: return .approveFormatLevel(FormatLevel(try reader.integer()))
        default: return nil
        }
    }
}
