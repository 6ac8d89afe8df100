import NIOCore

/// A client request that concerns healing or the catalogue.
///
/// All actions share one frame type, and the response is `done` unless documented otherwise.
package struct HealingRequest: Equatable, Sendable {
    package enum Action: Equatable, Sendable {
        /// Waits until the node is ready and its member of `store` has caught up. At the timeout, a `notUpToDate` error
        /// says what is missing.
        case awaitReadiness(store: ClusterName?)
        /// Asks the leader to commit a new `Intent`, which sets the cluster's target number of voters and whether the
        /// cluster is managed. The response is `memberChanged`.
        case setIntent(ServerUID, Intent)
        /// Removes a cluster name from the catalogue if no node hosts a member with that name. All nodes must respond
        /// unless `isForced` is true.
        case forgetCluster(ClusterName, isForced: Bool)
        /// Makes a member the only member of its cluster, even if the member can reach a leader or a majority.
        case forceShrink(ClusterName, ServerUID?)
        /// Asks the catalogue's leader for a page of registered names. The response is `clusters`, with empty state
        /// machine names and member lists.
        case listNames(after: ClusterName?)
    }

    /// The frame type. It is not a case of `FrameType`, where each type needs one permission, because the permission
    /// depends on the action.
    package static let frameType: UInt8 = 140

    package var action: Action
    package var timeoutMilliseconds: UInt32

    package init(_ action: Action, timeoutMilliseconds: UInt32) {
        self.action = action
        self.timeoutMilliseconds = timeoutMilliseconds
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch action {
        case .awaitReadiness(let store):
            buffer.writeLittle(UInt8(0))
            buffer.writeBool(store != nil)
            if let store { buffer.writeText(store.description) }
        case .setIntent(let server, let intent):
            buffer.writeLittle(UInt8(1))
            buffer.writeIdentifier(server)
            intent.encode(into: &buffer)
        case .forgetCluster(let name, let isForced):
            buffer.writeLittle(UInt8(2))
            buffer.writeText(name.description)
            buffer.writeBool(isForced)
        case .forceShrink(let name, let server):
            buffer.writeLittle(UInt8(3))
            buffer.writeText(name.description)
            buffer.writeIdentifier(optional: server)
        case .listNames(let last):
            buffer.writeLittle(UInt8(4))
            buffer.writeBool(last != nil)
            if let last { buffer.writeText(last.description) }
        }
        buffer.writeLittle(timeoutMilliseconds)
    }

    /// Decodes the body of a frame, or returns `nil` if the body's kind is unknown to this release.
    package static func decode(_ body: ByteBuffer) throws(WireError) -> HealingRequest? {
        var reader = WireReader(body)
        let action: Action
        switch try reader.integer(as: UInt8.self) {
        case 0: action = .awaitReadiness(store: try reader.bool() ? try reader.clusterName() : nil)
        case 1: action = .setIntent(try reader.identifier(), try Intent(from: &reader))
        case 2: action = .forgetCluster(try reader.clusterName(), isForced: try reader.bool())
        case 3: action = .forceShrink(try reader.clusterName(), try reader.optionalIdentifier())
        case 4: action = .listNames(after: try reader.bool() ? try reader.clusterName() : nil)
        default: return nil
        }
        return HealingRequest(action, timeoutMilliseconds: try reader.integer())
    }
}
