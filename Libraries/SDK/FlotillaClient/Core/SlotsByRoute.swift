/// An index of the operation slots by route, stored as one doubly linked list per route. After a node fails, the client
/// looks up the operations of each of possibly thousands of clusters, so a lookup must not scan the whole table.
///
/// A free slot stays in the list of its last route.
struct SlotsByRoute {
    private struct Link {
        var route: Int32 = -1
        var previous: Int32 = -1
        var next: Int32 = -1
    }

    /// The list links, indexed by slot number. Here and in `firsts`, -1 means none.
    private var links: [Link] = []
    /// The first slot of each route.
    private var firsts: [Int32] = []

    /// Moves a slot into the list of a route.
    mutating func move(_ slot: Int, to route: Int) {
        while links.count <= slot { links.append(Link()) }
        let old = links[slot]
        guard old.route != route else { return }
        while firsts.count <= route { firsts.append(-1) }
        if old.next >= 0 { links[Int(old.next)].previous = old.previous }
        if old.previous >= 0 {
            links[Int(old.previous)].next = old.next
        } else if old.route >= 0 {
            firsts[Int(old.route)] = old.next
        }
        let next = firsts[route]
        if next >= 0 { links[Int(next)].previous = Int32(slot) }
        links[slot] = Link(route: Int32(route), next: next)
        firsts[route] = Int32(slot)
    }

    /// The slots of a route, in no particular order.
    func slots(of route: Int) -> [Int] {
        var slots: [Int] = []
        var slot = route < firsts.count ? firsts[route] : -1
        while slot >= 0 {
            slots.append(Int(slot))
            slot = links[Int(slot)].next
        }
        return slots
    }
}
