import NIOCore

/// A node's response to a `ClientRequest`.
package enum ClientResponse: Equatable, Sendable {
    case located(Located)
    case clusterStarted(ClusterStarted)
    case clusters(ClusterPage)
    case nodes(NodePage)
    /// The node IDs that the responding node knows under the requested name, and that are down.
    case identities([NodeID])
    case versions(NodeVersions)
    case memberList(MemberList)
    case nodeOverview(NodeOverview)
    case memberChanged(MemberChanged)
    case sessionOpened(SessionOpened)
    /// The reply to `auxCommand` from a member's `Aux` value, the unreplicated state that the member keeps beside its
    /// state machine.
    case auxReply(ByteBuffer)
    /// An entry of a member's log; `nil` if the member does not have it, or a snapshot has replaced it.
    case entryRead(LogEntry?)
    case archive(ArchiveResponse)
    case fleet(FleetResponse)
    case done
    case error(FlotillaError)

    package var frameType: FrameType {
        switch self {
        case .located: .located
        case .clusterStarted: .clusterStarted
        case .clusters: .clusters
        case .nodes: .nodes
        case .identities: .identities
        case .versions: .versions
        case .memberList: .memberList
        case .nodeOverview: .nodeOverview
        case .memberChanged: .memberChanged
        case .sessionOpened: .sessionOpened
        case .auxReply: .auxReply
        case .entryRead: .entryRead
        case .archive(let response): response.frameType
        case .fleet(let response): response.frameType
        case .done: .done
        case .error: .error
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .located(let value): value.encode(into: &buffer)
        case .clusterStarted(let value): value.encode(into: &buffer)
        case .clusters(let value): value.encode(into: &buffer)
        case .nodes(let value): value.encode(into: &buffer)
        case .identities(let nodes): buffer.writeList(nodes) { $0.writeIdentifier($1) }
        case .versions(let value): value.encode(into: &buffer)
        case .memberList(let value): value.encode(into: &buffer)
        case .nodeOverview(let value): value.encode(into: &buffer)
        case .memberChanged(let value): value.encode(into: &buffer)
        case .sessionOpened(let value): value.encode(into: &buffer)
        case .auxReply(let bytes): buffer.writeBlock(bytes)
        case .entryRead(let entry):
            buffer.writeBool(entry != nil)
            entry?.encode(into: &buffer)
        case .archive(let response): response.encodeBody(into: &buffer)
        case .fleet(let response): response.encodeBody(into: &buffer)
        case .done: break
        case .error(let value): value.encode(into: &buffer)
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> ClientResponse? {
        var reader = WireReader(body)
        switch type {
        case .located: return .located(try Located(from: &reader))
        case .clusterStarted: return .clusterStarted(try ClusterStarted(from: &reader))
        case .clusters: return .clusters(try ClusterPage(from: &reader))
        case .nodes: return .nodes(try NodePage(from: &reader))
        case .identities: return .identities(try reader.nodeIdentities())
        case .versions: return .versions(try NodeVersions(from: &reader))
        case .memberList: return .memberList(try MemberList(from: &reader))
        case .nodeOverview: return .nodeOverview(try NodeOverview(from: &reader))
        case .memberChanged: return .memberChanged(try MemberChanged(from: &reader))
        case .sessionOpened: return .sessionOpened(try SessionOpened(from: &reader))
        case .auxReply: return .auxReply(try reader.block(limit: Limits.commandBytesMax))
        case .entryRead: return .entryRead(try reader.bool() ? try LogEntry(from: &reader) : nil)
        case .done: return .done
        case .error: return .error(try FlotillaError(from: &reader))
        default:
            if let response = try FleetResponse.decode(type, body: body) { return .fleet(response) }
            return try ArchiveResponse.decode(type, body: body).map { .archive($0) }
        }
    }
}
