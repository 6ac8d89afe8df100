/// A party among which the engine shares its time, memory and connections fairly: one member, or the node itself.
struct Flow: Hashable, Comparable {
    /// The flow of the requests that do not concern a particular member.
    static var node: Flow { Flow(index: 0) }

    /// A small non-negative number, by which tables of flows are indexed.
    let index: Int

    init(index: Int) { self.index = index }
    init(ofSlot slot: Int) { index = slot + 1 }

    static func < (left: Flow, right: Flow) -> Bool { left.index < right.index }
}

extension HostedServer {
    var flow: Flow { Flow(ofSlot: slot) }
}

extension ServerTable {
    /// The member that has the given flow, or `nil` for the flow of the node or of a free slot.
    subscript(flow flow: Flow) -> HostedServer? { flow == .node ? nil : self[slot: flow.index - 1] }
}
