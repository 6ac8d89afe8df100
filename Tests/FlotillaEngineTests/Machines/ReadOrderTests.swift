import Testing

@testable import FlotillaEngine

@Suite struct ReadOrderTests {
    @Test func `results wait for earlier reads, but not for abandoned ones`() {
        var order = ReadOrder<String>()
        func released() -> [String] { Array(AnyIterator { order.next() }) }
        let tickets = (0..<4).map { _ in order.begin() }
        order.finish(tickets[1], with: "second")
        #expect(released().isEmpty)
        order.finish(tickets[0], with: "first")
        #expect(released() == ["first", "second"])
        order.finish(tickets[3], with: "fourth")
        order.abandon(tickets[2])
        #expect(released() == ["fourth"])
        let last = order.begin()
        order.finish(tickets[2], with: "third")
        #expect(released() == ["third"])
        order.finish(last, with: "fifth")
        #expect(released() == ["fifth"])
    }
}
