import FlotillaKernel
import FlotillaWire

/// Checks that nodes outside the fleet stay outside. A node that knows that it was removed with `node forget` must
/// serve no requests. A node from another fleet that has the same name as a node of this fleet may connect only if an
/// operator introduces it.
struct FleetBorders {
    /// The hosts whose processes know that their node was removed with `node forget`.
    private var forgotten: Set<Int> = []
    /// The ID of a node that belongs to another fleet and that no operator has introduced to this fleet.
    var foreigner: NodeID?

    /// Records that a host's process has learnt that its node was removed with `node forget`.
    mutating func noteForgotten(_ host: Int) { forgotten.insert(host) }

    /// Discards the state of a host whose process has exited.
    mutating func forget(_ host: Int) { forgotten.remove(host) }

    /// Returns whether a host's process knows that its node was removed with `node forget`.
    func isForgotten(_ host: Int) -> Bool { !forgotten.isEmpty && forgotten.contains(host) }

    /// Checks a frame sent by a node that was removed with `node forget`. Such a node may send only an error, or a
    /// hello on a connection that it dialled earlier.
    static func check(frameOfForgotten type: UInt8, from host: Int) throws(Violation) {
        guard type != FrameType.error.rawValue, type != FrameType.hello.rawValue else { return }
        throw Violation(.forgottenNode, "n\(host + 1) knows that it is forgotten, and sends a frame of type \(type)")
    }

    /// Checks that the fleet and the node from another fleet have not added each other to their node lists. Called
    /// after each turn of a node's event loop.
    func check(_ kernel: Kernel, of computer: Computer) throws(Violation) {
        guard let foreigner else { return }
        let isJoined = computer.hosts(foreigner) ? kernel.roster.nodes.count > 1 : kernel.roster[foreigner] != nil
        guard isJoined else { return }
        throw Violation(.separateFleets, "\(computer.name) connects with a node of another fleet by itself")
    }
}
