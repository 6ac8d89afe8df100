import NIOCore

/// An action that a node performs on its own member of a cluster at an operator's request, without consulting the other
/// members.
package enum ServerControl: UInt8, Sendable, CaseIterable {
    /// Starts a member that was stopped.
    case start = 0
    /// Stops the member until the member or its node is started again. The member's data is kept.
    case stop = 1
    /// Restarts the member.
    case restart = 2
    /// Restarts the member, and lets it try again to apply the log entries that have crashed the node twice.
    case retryApply = 3
    /// Deletes the member with all its data.
    case delete = 4
    /// Makes the member the only member of its cluster, to recover from a permanent loss of quorum. Entries that only
    /// the other members had are lost.
    case shrink = 5

    init(from reader: inout WireReader) throws(WireError) {
        let number: UInt8 = try reader.integer()
        guard let control = ServerControl(rawValue: number) else {
            throw WireError(.malformed, "unknown way \(number) to control a server")
        }
        self = control
    }
}
