import FlotillaWire
import Testing

@testable import FlotillaConsensus

@Suite struct MessagesInFlightTests {
    @Test func `acknowledged messages are removed from the messages in flight, in order`() {
        var random = SplitMix64(seed: 5)
        var messages = MessagesInFlight()
        var model: [MessagesInFlight.Message] = []
        var last = LogIndex.zero
        for step in 1...2_000 {
            if Bool.random(using: &random) {
                last = last + Int.random(in: 1...3, using: &random)
                messages.append(through: last, bytes: step)
                model.append(MessagesInFlight.Message(through: last, bytes: step))
            } else {
                let answered = LogIndex(last.rawValue - min(last.rawValue, UInt64.random(in: 0...6, using: &random)))
                messages.remove(through: answered)
                model.removeAll { $0.through <= answered }
            }
            #expect(messages.all == model && messages.bytes == model.reduce(0) { $0 + $1.bytes })
            #expect(messages.isEmpty == model.isEmpty && messages.last == model.last?.through ?? .zero)
        }
    }
}
