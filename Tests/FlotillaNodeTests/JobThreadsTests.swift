import FlotillaStorage
import FlotillaWire
import Foundation
import TestSupport
import Testing

@testable import FlotillaNode

@Suite struct JobThreadsTests {
    private static let state = FrozenState(sessions: { [] }, pieces: { nil })

    /// On macOS, `Thread.name` does not report the name of a POSIX thread.
    @Test(.requiresLinux, arguments: [(StorageJob.Work.sumUp(state), "flotilla-encode"), (.abandon, "flotilla-io")])
    func `encoding a state does not occupy the thread of the other jobs`(work: StorageJob.Work, thread: String) async {
        let threads = JobThreads()
        defer { threads.stop() }
        // Neither job creates the directory.
        let worker = StorageWorker(dataDirectory: NSTemporaryDirectory() + UUID().uuidString, files: AsyncFiles())
        let name = await withCheckedContinuation { continuation in
            threads.run(StorageJob(number: 1, server: ServerUID(high: 1, low: 2), work: work), by: worker) { _ in
                continuation.resume(returning: Thread.current.name)
            }
        }
        #expect(name == thread)
    }
}
