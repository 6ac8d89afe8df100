import FlotillaWire

/// A mistake in an application's machine that does not halt it. These are no cases of `KernelEvent`, since programs may
/// switch over that.
package enum MachineWarning: Equatable, Sendable, CustomStringConvertible {
    /// A snapshot was restored without these fields.
    case lostFields(ServerID, [String])
    /// A machine that is usually quick has taken so long while a background job had a copy of its state.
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
