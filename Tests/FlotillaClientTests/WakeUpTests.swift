import Testing

@testable import FlotillaClient

/// Tests when a submission wakes the client's event loop.
@Suite struct WakeUpTests {
    private func wakeUps(_ gate: inout WakeUpGate, for count: Int, mayWait: Bool = true) -> [Int] {
        (1...count).filter { _ in gate.isWakeUpNeeded(mayWait: mayWait) }
    }

    @Test func `only the first operation after a drain wakes the event loop`() {
        var gate = WakeUpGate()
        #expect(wakeUps(&gate, for: 3) == [1])
        gate.drained()
        #expect(wakeUps(&gate, for: 3) == [1])
    }

    @Test func `the end of a hold wakes the event loop once, and only if operations wait`() {
        var gate = WakeUpGate()
        gate.hold()
        #expect(wakeUps(&gate, for: 3).isEmpty)
        gate.hold()
        let releases = [gate.release(), gate.release()]
        #expect(releases == [true, false])
        gate.drained()
        gate.hold()
        #expect(wakeUps(&gate, for: 3).isEmpty)
        gate.drained()
        let isNeeded = gate.release()
        #expect(!isNeeded)
        #expect(wakeUps(&gate, for: 3) == [1])
    }

    @Test func `pipelines, callbacks and many operations do not wait for the end of a hold`() {
        var gate = WakeUpGate()
        gate.hold()
        #expect(wakeUps(&gate, for: 2, mayWait: false) == [1])
        gate.drained()
        #expect(wakeUps(&gate, for: 300) == [WakeUpGate.heldOperationsMax])
    }
}
