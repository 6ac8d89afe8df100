import Dispatch
import Synchronization
import TestSupport
import Testing

@testable import FlotillaServing

/// Tests logging while the log's output is blocked.
@Suite(.realTime) struct LineWriterTests {
    @Test func `logging never blocks, and dropped lines are counted`() {
        let written = Mutex("")
        let (isBlocked, mayGoOn) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let writer = LineWriter { text in
            if written.withLock({ $0.isEmpty }) {
                isBlocked.signal()
                mayGoOn.wait()
            }
            written.withLock { $0 += text }
        }
        writer.write("first")
        isBlocked.wait()
        // The output is blocked now, so the test would hang here if `write` waited for it.
        for number in 0..<LineWriter.linesMax + 3 { writer.write("line \(number)") }
        mayGoOn.signal()
        writer.finish(within: .seconds(60))
        let lines = written.withLock { $0 }.split(separator: "\n")
        #expect(lines.count == LineWriter.linesMax + 2)
        #expect(lines.first == "first" && lines.last == "3 lines were dropped, because the output blocked")
    }
}
