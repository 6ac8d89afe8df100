import Testing

@testable import FlotillaClient

@Suite struct SlotsByRouteTests {
    /// Tries every sequence of five moves of three slots between two routes, which covers removal from the start, the
    /// middle and the end of a list.
    @Test func `each slot is listed only under the route to which it was last moved`() {
        for code in 0..<6 * 6 * 6 * 6 * 6 {
            var lists = SlotsByRoute()
            var routes: [Int: Int] = [:]
            for move in sequence(first: code, next: { $0 / 6 }).prefix(5).map({ $0 % 6 }) {
                lists.move(move / 2, to: move % 2)
                routes[move / 2] = move % 2
            }
            let expected = (0...2).map { route in routes.filter { $0.value == route }.keys.sorted() }
            #expect((0...2).map { lists.slots(of: $0).sorted() } == expected, "moves \(code)")
        }
    }
}
