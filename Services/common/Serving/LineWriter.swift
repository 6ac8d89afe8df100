import Dispatch
import Foundation
import Logging
import Synchronization

/// Writes lines on a thread of its own, so that logging never waits for a disk or for the reader of a pipe. If the
/// buffer is full, lines are dropped, and the next write reports how many.
package final class LineWriter: Sendable {
    private struct State {
        var lines: [String] = []
        var dropped = 0
        var isWriting = false
    }

    /// The maximum number of buffered lines.
    static let linesMax = 4_096

    /// The process's standard error. At exit, the process waits up to a second for buffered lines to be written.
    package static let standardError: LineWriter = {
        atexit { LineWriter.standardError.finish(within: .seconds(1)) }
        // If this write fails, there is nowhere to report it.
        return LineWriter(warningPrefix: LogDestination.standardError.prefix(for: .warning)) {
            try? FileHandle.standardError.write(contentsOf: Data($0.utf8))
        }
    }()

    private let state = Mutex(State())
    private let queue = DispatchQueue(label: "flotilla-log")
    private let output: @Sendable (String) -> Void
    private let warningPrefix: String

    /// Creates a writer that passes batches of lines to `output`.
    ///
    /// - Parameters:
    ///   - warningPrefix: the prefix of the line that reports dropped lines.
    ///   - output: called with complete lines. It may block.
    init(warningPrefix: String = "", _ output: @escaping @Sendable (String) -> Void) {
        self.warningPrefix = warningPrefix
        self.output = output
    }

    /// Queues a line for writing.
    func write(_ line: String) {
        let isFirst = state.withLock { state in
            guard state.lines.count < Self.linesMax else {
                state.dropped += 1
                return false
            }
            state.lines.append(line)
            defer { state.isWriting = true }
            return !state.isWriting
        }
        if isFirst { queue.async { self.writeWhatWaits() } }
    }

    private func writeWhatWaits() {
        while let text = drainLines() { output(text) }
    }

    private func drainLines() -> String? {
        state.withLock { state in
            guard !state.lines.isEmpty else {
                state.isWriting = false
                return nil
            }
            if state.dropped > 0 {
                state.lines.append("\(warningPrefix)\(state.dropped) lines were dropped, because the output blocked")
            }
            let text = state.lines.joined(separator: "\n") + "\n"
            state.lines.removeAll(keepingCapacity: true)
            state.dropped = 0
            return text
        }
    }

    /// Waits until all lines are written, but no longer than `limit`.
    func finish(within limit: DispatchTimeInterval) {
        let end = DispatchSemaphore(value: 0)
        queue.async { end.signal() }
        _ = end.wait(timeout: .now() + limit)
    }
}
