import FlotillaSimulation
import Testing

@Suite("The linearizability of counters")
struct LinearizabilityCounterTests {
    private typealias Entry = Operation<CounterModel.Input, Int64>

    /// Returns a client's operation on the counter. An `output` of `nil` means that the outcome is unknown.
    private func entry(
        _ client: Int, _ times: ClosedRange<UInt64>, _ input: CounterModel.Input, _ output: Int64?
    ) -> Entry {
        Operation(
            client: client, key: "k", input: input, output: output, invoked: times.lowerBound,
            returned: output == nil ? nil : times.upperBound)
    }

    private func isLinearizable(_ history: [Entry]) -> Bool {
        LinearizabilityChecker(model: CounterModel()).check(history).verdict == .linearizable
    }

    @Test func `overlapping additions may take effect in either order`() {
        #expect(isLinearizable([entry(1, 0...10, .add(1), 3), entry(2, 0...10, .add(2), 2)]))
        #expect(isLinearizable([entry(1, 0...10, .add(1), 1), entry(2, 0...10, .add(2), 3)]))
        #expect(!isLinearizable([entry(1, 0...10, .add(1), 3), entry(2, 0...10, .add(2), 3)]))
        #expect(!isLinearizable([entry(1, 0...10, .add(1), 3), entry(2, 11...20, .add(2), 2)]))
    }

    @Test(arguments: [1, 3, 0, -1] as [Int64])
    func `a total that lacks an acknowledged addition is a violation`(amount: Int64) {
        let history = [entry(1, 0...10, .add(8), 8), entry(1, 11...20, .add(amount), 8 + amount)]
        #expect(isLinearizable(history + [entry(2, 30...40, .get, 8 + amount)]))
        #expect(!isLinearizable(history + [entry(2, 30...40, .get, 8 + (amount == 0 ? 1 : 0))]))
        #expect(!isLinearizable(history + [entry(2, 30...40, .get, 0)]))
    }

    @Test(arguments: [2, 3, -4] as [Int64])
    func `a total that includes an addition twice is a violation`(amount: Int64) {
        let history = [entry(1, 0...10, .add(amount), amount), entry(2, 30...40, .get, 2 * amount)]
        #expect(!isLinearizable(history))
        let unknown = [entry(1, 0...10, .add(amount), nil), entry(2, 30...40, .get, 2 * amount)]
        #expect(!isLinearizable(unknown))
    }

    @Test(arguments: [4, 5, -4] as [Int64])
    func `an addition with unknown outcome may take effect late or never`(amount: Int64) {
        let history = [
            entry(1, 0...10, .add(1), 1), entry(2, 5...5, .add(amount), nil), entry(3, 20...30, .get, 1),
        ]
        #expect(isLinearizable(history))
        #expect(isLinearizable(history + [entry(3, 40...50, .add(2), 3 + amount)]))
        #expect(isLinearizable(history + [entry(3, 40...50, .get, 1)]))
    }

    @Test(arguments: [4, 5, -4] as [Int64])
    func `an addition with unknown outcome must not disappear after it was read`(amount: Int64) {
        let history = [
            entry(1, 0...10, .add(1), 1), entry(2, 5...5, .add(amount), nil),
            entry(3, 20...30, .get, 1 + amount), entry(3, 40...50, .get, 1),
        ]
        #expect(!isLinearizable(history))
        #expect(isLinearizable(history.dropLast()))
    }

    @Test func `an addition with unknown outcome must not be read before it was invoked`() {
        #expect(!isLinearizable([entry(1, 20...20, .add(4), nil), entry(2, 0...10, .get, 4)]))
        #expect(isLinearizable([entry(1, 20...20, .add(4), nil), entry(2, 0...20, .get, 4)]))
    }

    @Test func `the counter wraps around on overflow`() {
        #expect(isLinearizable([entry(1, 0...10, .add(.max), .max), entry(1, 11...20, .add(1), .min)]))
    }
}
