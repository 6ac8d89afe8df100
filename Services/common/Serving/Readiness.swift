import Foundation
import ServiceLifecycle
import Synchronization

/// Reports that a program is ready, once all of its ports listen. It prints the line that scripts wait for, and tells
/// systemd.
///
/// Call `addListener()` for each service that listens, and then run this in the same group.
package final class Readiness: Service {
    private let manager: ServiceManager
    private let writeLine: @Sendable (String) -> Void
    /// `run()` counts as pending too, so that nothing is reported while listeners are still being added.
    private let state: Mutex<(pending: Int, words: [String])>

    /// - Parameter program: what follows "ready" in the line.
    package init(
        of program: String, under manager: ServiceManager,
        writeLine: @escaping @Sendable (String) -> Void = Readiness.printUnbuffered
    ) {
        self.manager = manager
        self.writeLine = writeLine
        state = Mutex((pending: 1, words: ["ready", program]))
    }

    /// Makes the report wait for one more service.
    ///
    /// - Returns: what that service must call once, when it listens. The addresses are appended to the line.
    package func addListener() -> @Sendable (_ addresses: [String]) -> Void {
        state.withLock { $0.pending += 1 }
        return { self.finishOne(adding: $0) }
    }

    /// Allows the report, and waits until the group shuts down.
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

    /// Whoever started the process waits for the line, so it must not stay in a buffer.
    package static func printUnbuffered(_ line: String) {
        print(line)
        fflush(nil)
    }
}
