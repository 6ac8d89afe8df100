import NIOCore

/// A request about names and nodes of the whole fleet. Nodes before release 0.3 answer each with `unsupported`.
@_documentation(visibility: internal)
public enum FleetRequest: Equatable, Sendable {
    /// Has the node ask all nodes who holds a name. Answered by `search` at the first server of an established cluster.
    /// If there is none, the answer proposes `size` nodes for a new cluster.
    case findCluster(ClusterName, size: UInt8)
    /// Lists the servers of this node, running or not: a page in order of their clusters' names, after a name. Answered by
    /// `servers`.
    case listServers(after: ClusterName?)
    /// Lists the servers that this node has under a name, and asks whether it knows that the cluster with an identity
    /// was deleted. Answered by `servers`.
    case inspectCluster(ClusterName, ClusterID?)
    /// Asks for the node's copy of the roster. Answered by `roster`.
    case readRoster
    /// Sets the mark of a node to `active`, `leaving` or `empty`. Answered by `roster` once that is durable here.
    ///
    /// With a `count` of 0 the mark replaces the one that this node knows. Otherwise it is merged as if another node had
    /// sent it. Only a leaving node without servers can be marked empty, and only at that node.
    case markNode(NodeID, NodeMark, count: UInt64)
    /// Has the node tell the others that it wants no leaders for now, or that it takes them again. Answered by `done`.
    case drainNode(Bool)
    /// As `ClientRequest.controlServer`, for the server with this identity only. To delete one that is gone is no error.
    case controlServer(ClusterName, ServerUID, ServerControl, timeoutMilliseconds: UInt32)
    /// Has all nodes take on a format level. Answered by `roster` once this one has it.
    case approveFormatLevel(FormatLevel)

    public var frameType: FrameType {
        switch self {
        case .findCluster: .findCluster
        case .listServers: .listServers
        case .inspectCluster: .inspectCluster
        case .readRoster: .readRoster
        case .markNode: .markNode
        case .drainNode: .drainNode
        case .controlServer: .controlServerByUID
        case .approveFormatLevel: .approveFormatLevel
        }
    }

    public func encodeBody(into buffer: inout ByteBuffer) {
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

    /// Reads the body of a frame; `nil` if its type is not one of these.
    public static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> FleetRequest? {
        var reader = WireReader(body)
        switch type {
        case .findCluster: return .findCluster(try reader.clusterName(), size: try reader.integer())
        case .listServers: return .listServers(after: try reader.bool() ? try reader.clusterName() : nil)
        case .inspectCluster: return .inspectCluster(try reader.clusterName(), try reader.optionalIdentifier())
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
