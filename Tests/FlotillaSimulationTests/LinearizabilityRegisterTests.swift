import FlotillaSimulation
import Testing

@Suite("The linearizability of registers")
struct LinearizabilityRegisterTests {
    private typealias Entry = Operation<RegisterModel.Input, RegisterModel.Output>

    /// Returns a client's operation on the register. An `output` of `nil` means that the outcome is unknown.
    private func entry(
        _ client: Int, _ times: ClosedRange<UInt64>, _ input: RegisterModel.Input, _ output: RegisterModel.Output?
    ) -> Entry {
        Operation(
            client: client, key: "k", input: input, output: output, invoked: times.lowerBound,
            returned: output == nil ? nil : times.upperBound)
    }

    private func verdict(_ history: [Entry]) -> LinearizabilityVerdict {
        LinearizabilityChecker(model: RegisterModel()).check(history).verdict
    }

    private func violation(_ history: [Entry]) -> LinearizabilityViolation? {
        guard case .violated(let violation) = verdict(history) else { return nil }
        return violation
    }

    @Test func `a read may return the value of a put that has not returned yet`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(2, 2...4, .get, .absent),
            entry(3, 3...6, .get, .value(7, index: 5)),
        ]
        #expect(verdict(history) == .linearizable)
    }

    @Test func `a read of an overwritten value is a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(1, 20...30, .put(8), .stored(index: 6)),
            entry(2, 40...50, .get, .value(7, index: 5)),
        ]
        #expect(violation(history)?.placed == [0, 1])
        #expect(violation(history)?.unplaced == [2])
    }

    @Test func `a read that finds no value after a completed put is a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: nil)), entry(2, 40...50, .get, .absent),
        ]
        #expect(violation(history)?.unplaced == [1])
    }

    @Test func `a read of a value that was never put is a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)), entry(2, 5...50, .get, .value(9, index: nil)),
        ]
        #expect(violation(history)?.unplaced == [1])
    }

    @Test func `reading an older value after another client has read a newer value is a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: nil)),
            entry(1, 20...90, .put(8), .stored(index: nil)),
            entry(2, 30...40, .get, .value(8, index: nil)),
            entry(3, 50...60, .get, .value(7, index: nil)),
        ]
        #expect(violation(history) != nil)
        #expect(verdict([history[0], history[1], history[3]]) == .linearizable)
    }

    @Test func `two conditional puts that both succeed on the same index are a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(2, 20...40, .put(8, ifIndex: 5), .stored(index: 6)),
            entry(3, 20...40, .put(9, ifIndex: 5), .stored(index: 7)),
        ]
        #expect(violation(history)?.unplaced == [2])
    }

    @Test func `a conflict that reports the index of an overwritten value is a violation`() {
        let history = [
            entry(1, 0...10, .put(7, ifIndex: 0), .stored(index: 5)),
            entry(2, 20...40, .put(8, ifIndex: 5), .stored(index: 6)),
            entry(3, 50...60, .put(9, ifIndex: 5), .conflict(current: 5, index: 7)),
        ]
        #expect(violation(history)?.unplaced == [2])
        #expect(
            verdict([history[0], history[1], entry(3, 50...60, .put(9, ifIndex: 5), .conflict(current: 6, index: 7))])
                == .linearizable)
    }

    @Test func `a later put with a lower log index is a violation whose description names that put`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 6)), entry(2, 20...30, .put(8), .stored(index: 5)),
        ]
        let found = violation(history)
        #expect(found?.unplaced == [0])
        #expect(found?.description.hasSuffix("client 2, 20..30: put 8 -> stored at index 5") == true)
    }

    @Test func `two puts with the same log index are a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)), entry(2, 0...10, .put(8), .stored(index: 5)),
        ]
        #expect(violation(history) != nil)
    }

    @Test func `a read that reports a different log index than the value's put is a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)), entry(2, 20...30, .get, .value(7, index: 6)),
        ]
        #expect(violation(history) != nil)
    }

    @Test func `a read of a deleted value is a violation`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(1, 20...30, .delete, .deleted(index: 6)),
            entry(2, 40...50, .get, .value(7, index: 5)),
        ]
        #expect(violation(history)?.unplaced == [2])
        #expect(verdict([history[0], history[1], entry(2, 40...50, .get, .absent)]) == .linearizable)
    }

    @Test func `a put with unknown outcome may take effect arbitrarily late`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(2, 20...20, .put(8), nil),
            entry(3, 90...95, .get, .value(7, index: 5)),
            entry(3, 900...950, .get, .value(8, index: 9)),
        ]
        #expect(verdict(history) == .linearizable)
    }

    @Test func `a put with unknown outcome may never take effect`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(2, 20...20, .put(8), nil),
            entry(3, 900...950, .get, .value(7, index: 5)),
        ]
        #expect(verdict(history) == .linearizable)
    }

    @Test func `a put with unknown outcome must not be undone after its value was read`() {
        let history = [
            entry(1, 0...10, .put(7), .stored(index: 5)),
            entry(2, 20...20, .put(8), nil),
            entry(3, 30...40, .get, .value(8, index: nil)),
            entry(3, 50...60, .get, .value(7, index: nil)),
        ]
        #expect(violation(history)?.unplaced == [3])
    }

    @Test func `a put with unknown outcome must not be read before it was invoked`() {
        let history = [
            entry(2, 20...20, .put(8), nil), entry(3, 10...15, .get, .value(8, index: nil)),
        ]
        #expect(violation(history) != nil)
    }

    @Test func `an unread put with unknown outcome can explain a successful delete or a conflict`() {
        let deleted = [entry(1, 0...0, .put(7), nil), entry(2, 20...30, .delete, .deleted(index: 6))]
        #expect(verdict(deleted) == .linearizable)
        let conflict = [
            entry(1, 0...0, .put(7), nil), entry(2, 20...30, .put(8, ifIndex: 3), .conflict(current: 4, index: 6)),
        ]
        #expect(verdict(conflict) == .linearizable)
        #expect(violation([conflict[1]]) != nil)
        let backwards = [
            entry(1, 0...0, .put(7), nil), entry(2, 20...30, .put(8, ifIndex: 3), .conflict(current: 9, index: 6)),
        ]
        #expect(violation(backwards) != nil)
    }

    @Test func `a put that returns the result of a get is a violation`() {
        #expect(violation([entry(1, 0...10, .put(7), .absent)]) != nil)
    }
}
