import Foundation
import ServiceLifecycle
import Synchronization

/// Reports that a program is ready once all of its ports are listening. Prints the `ready` line that scripts wait for,
/// and notifies systemd.
///
/// Call `addListener()` for each service that listens on a port, and then run this service in the same service group.
package final class Readiness: Service {
    private let manager: ServiceManager
    private let writeLine: @Sendable (String) -> Void
    /// The number of events still awaited, and the words of the `ready` line. The call of `run()` is one of the events,
    /// so that readiness is not reported while listeners are still being added.
    private let state: Mutex<(pending: Int, words: [String])>

    /// Creates the service.
    ///
    /// - Parameter program: the text that follows "ready" in the printed line.
    package init(
        of program: String, under manager: ServiceManager,
        writeLine: @escaping @Sendable (String) -> Void = Readiness.printUnbuffered
    ) {
        self.manager = manager
        self.writeLine = writeLine
        state = Mutex((pending: 1, words: ["ready", program]))
    }

    /// Registers a service that must be listening before readiness is reported.
    ///
    /// - Returns: a callback that the service must call once, when it is listening. The addresses are appended to the
    ///   `ready` line.
    package func addListener() -> @Sendable (_ addresses: [String]) -> Void {
        state.withLock { $0.pending += 1 }
        return { self.finishOne(adding: $0) }
    }

    /// Marks the list of listeners as complete, so that readiness can be reported, and waits for graceful shutdown.
    package func run() async throws {
        finishOne(adding: [])
        try await gracefulShutdown()
    }

    private func finishOne(adding addresses: [String]) {
        let line: String? = state.withLock { state in
            state.pending -= 1
            state.words += addresses
            return state.pending == 0 ? state.words.joined(separator: " ") : nil
        }
        guard let line else { return }
        writeLine(line)
        manager.tellReady()
    }

    /// Prints a line and flushes the output, because the parent process may be waiting for the line.
    package static func printUnbuffered(_ line: String) {
        print(line)
        fflush(nil)
    }
}
