import FlotillaStorage
import Testing

/// Checks source compatibility for applications that drive a `WriteAheadLog` directly and were written for the first
/// release.
@Suite struct LogHandlerCompatibilityTests {
    @Test func `the initialisers of the first release still compile`() {
        _ = WriteAheadLog.Handlers(
            durable: { _, _ in }, failure: { _ in }, prepare: { _, _ in }, remove: { (_: [UInt64]) in })
    }
}
