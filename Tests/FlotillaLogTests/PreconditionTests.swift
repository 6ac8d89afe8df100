import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaLog

@Suite struct PreconditionTests: LogScenario {
    let store = makeStore()

    /// Prepares the child process of an exit test. Restores the default signal handlers, because printing a backtrace
    /// would take seconds.
    private static func child() -> Self {
        for number in [SIGILL, SIGTRAP] { signal(number, SIG_DFL) }
        let node = Self()
        node.server.append(10)
        return node
    }

    @Test func `starting a snapshot while another snapshot is being written traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.startSnapshot()
            node.startSnapshot()
        }
    }

    @Test func `a snapshot of entries that are not durable traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.server.durable = 9
            node.startSnapshot()
        }
    }

    @Test func `truncating an entry that the current snapshot covers traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            // Ignore errors, because a thrown error would also exit with a failure and make the test pass for the wrong
            // reason.
            _ = try? node.takeSnapshot()
            node.store.truncate(node.server, from: 10)
        }
    }

    @Test func `resetting the log when no snapshot is being installed traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.store.reset(node.server, after: 20)
        }
    }

    @Test func `quarantining a member during a flush traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.startFlush()
            _ = node.quarantine()
        }
    }

    @Test func `creating the successor of a log that has not been closed traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.receiveOffer(20)
            _ = ServerLog(succeeding: node.log, isStarting: false)
        }
    }
}
