import Testing

@testable import FlotillaClient

@Suite struct SlotsByRouteTests {
    /// Five moves of three slots among two routes take a slot from the start, the middle and the end of a list.
    @Test func `each slot is in the list of its last route only`() {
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
