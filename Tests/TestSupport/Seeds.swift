import Foundation

/// The seeds of a randomised search: `1...full` in `make test-all`, which sets `FLOTILLA_TEST_ALL=1`, and otherwise
/// `1...quick`.
package func seeds(quick: UInt64, full: UInt64) -> ClosedRange<UInt64> {
    1...(ProcessInfo.processInfo.environment["FLOTILLA_TEST_ALL"] == "1" ? full : quick)
}
