import NIOCore

/// Requests that nodes before release 0.4 answer with `unsupported`. All have one frame type, and are answered by `done`.
package struct HealingRequest: Equatable, Sendable {
    package enum Action: Equatable, Sendable {
        /// Waits until the node is ready, and its member of a store is sound. Otherwise `notUpToDate` says what is missing.
        case awaitReadiness(store: ClusterName?)
        /// Has a leader commit an intent. This one is answered by `memberChanged`.
        case setIntent(ServerUID, Intent)
        /// Frees a registered name that no node holds. Unless it is forced, all nodes must answer.
        case forgetCluster(ClusterName, isForced: Bool)
        /// Shrinks a cluster to a server even if that sees a leader or a majority.
        case forceShrink(ClusterName, ServerUID?)
        /// Asks the leader of the catalogue for a page of its names. This one is answered by `clusters`, without machines and
        /// members.
        case listNames(after: ClusterName?)
    }

    /// The type of their frames. It is no case of `FrameType`, since a new case would break the switches of programs.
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

    /// Reads the body of a frame; `nil` for a kind of a later release.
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
