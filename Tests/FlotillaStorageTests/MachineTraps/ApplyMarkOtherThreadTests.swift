import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

/// Tests crashes on threads that don't run the node's state machines, such as the threads of handlers, of the embedding
/// application, or of another node in the same process.
@Suite struct ApplyMarkOtherThreadTests {
    @Test func `entries that are being applied are not blamed for a crash on another thread`() async throws {
        let path = Other.directory(of: getpid())
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        await #expect(processExitsWith: .signal(SIGABRT)) {
            let (mark, file, _) = try ApplyMark.open(in: Other.directory(of: getppid()))
            try file.writeAtTraps()
            mark.begin(ServerUID(high: 1, low: 2), from: 7, through: 20)
            Thread.detachNewThread { abort() }
            // Never call `end`, so that the entries are still marked as being applied when the other thread aborts the
            // process.
            while true { usleep(1_000) }
        }
        let (mark, file, _) = try ApplyMark.open(in: path)
        file.close()
        #expect(mark.suspect == nil)
    }
}

/// Definitions that the test shares with its crashing child process.
private enum Other {
    /// Returns the test's temporary directory. The child process passes its parent's process ID to find the same
    /// directory.
    static func directory(of process: pid_t) -> String { NSTemporaryDirectory() + "flotilla-other-thread-\(process)" }
}
