import CSupervisor
import Foundation

/// A termination signal that this process has caught: SIGINT, SIGTERM or SIGHUP.
package struct CaughtSignal: Sendable {
    /// The message that instructs a `ChildProcess` supervisor to forward this signal to its command.
    let order: supervisor_order

    package var number: Int32 { order.signal }

    /// Installs handlers for SIGINT, SIGTERM and SIGHUP for the rest of the process's lifetime, and returns the stream
    /// of caught signals. Signals that were ignored when the process started remain ignored.
    ///
    /// `UnixSignalsSequence` is not sufficient, because it does not report whether a signal came from the terminal.
    ///
    /// - Parameter exitCode: the exit code of the error that is thrown if the handlers can't be installed.
    package static func all(exitCode: Int32) throws -> AsyncStream<CaughtSignal> {
        let pipe = supervisor_catch_signals()
        guard pipe >= 0 else {
            throw ControlFailure(
                exitCode, "can't install signal handlers: \(String(cString: strerror(errno)))")
        }
        return AsyncStream(bufferingPolicy: .bufferingOldest(16)) { signals in
            // Read on a dedicated thread, because the read blocks.
            Thread.detachNewThread {
                while let order = readRecord(supervisor_order(), from: pipe) {
                    signals.yield(CaughtSignal(order: order))
                }
            }
        }
    }
}
