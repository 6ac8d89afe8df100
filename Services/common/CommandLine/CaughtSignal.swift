import CSupervisor
import Foundation

/// A signal that asks this program to end: SIGINT, SIGTERM or SIGHUP.
package struct CaughtSignal: Sendable {
    /// The order that makes a supervisor forward the signal.
    let order: supervisor_order

    package var number: Int32 { order.signal }

    /// Catches these signals for the rest of the program's life, except those that it ignored at its start.
    ///
    /// `UnixSignalsSequence` would not do: it does not report whether a signal came from the terminal.
    ///
    /// - Parameter exitCode: the exit code of the error that is thrown if the signals can't be caught.
    package static func all(exitCode: Int32) throws -> AsyncStream<CaughtSignal> {
        let pipe = supervisor_catch_signals()
        guard pipe >= 0 else {
            throw ControlFailure(
                exitCode, "can't install signal handlers: \(String(cString: strerror(errno)))")
        }
        return AsyncStream(bufferingPolicy: .bufferingOldest(16)) { signals in
            // The read blocks, so it gets a thread of its own.
            Thread.detachNewThread {
                while let order = readRecord(supervisor_order(), from: pipe) {
                    signals.yield(CaughtSignal(order: order))
                }
            }
        }
    }
}
