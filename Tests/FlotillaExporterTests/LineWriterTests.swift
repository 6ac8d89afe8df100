import Dispatch
import Synchronization
import TestSupport
import Testing

@testable import FlotillaServing

/// Lines of the log that nobody takes.
@Suite(.realTime) struct LineWriterTests {
    @Test func `whoever logs never waits, and the dropped lines are counted`() {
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
        // Each of these would wait for ever if it waited.
        for number in 0..<LineWriter.linesMax + 3 { writer.write("line \(number)") }
        mayGoOn.signal()
        writer.finish(within: .seconds(60))
        let lines = written.withLock { $0 }.split(separator: "\n")
        #expect(lines.count == LineWriter.linesMax + 2)
        #expect(lines.first == "first" && lines.last == "3 lines were dropped, because the output blocked")
    }
}
