import FlotillaWire

/// A problem in an application's state machine that does not halt the member. These warnings are not cases of
/// `KernelEvent`, because new cases would break applications that switch over that enum.
package enum MachineWarning: Equatable, Sendable, CustomStringConvertible {
    /// A snapshot was restored without the listed fields, because the running code does not have those fields.
    case lostFields(ServerID, [String])
    /// A normally fast state machine took `milliseconds` for one step while a background job held a copy of its state.
    /// The usual cause is copy-on-write.
    case copiedState(ServerID, milliseconds: UInt64)

    package var description: String {
        switch self {
        case .lostFields(let server, let fields):
            """
            the snapshot of \(server) was restored without \(fields.joined(separator: ", ")), which this code does not have. The \
            values are lost with the next snapshot. That is expected after you roll back a release that added the fields. \
            Otherwise, run code that has the fields, or list them in `droppedFields`
            """
        case .copiedState(let server, let milliseconds):
            """
            the state machine of \(server) is slow during a snapshot: one step took \(milliseconds) ms. The usual cause is \
            copy-on-write of a large Dictionary, Set or Array. A TreeDictionary of swift-collections copies only what changes
            """
        }
    }
}
