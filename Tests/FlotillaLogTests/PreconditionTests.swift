import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaLog

@Suite struct PreconditionTests: LogScenario {
    let store = makeStore()

    /// Prepares the child process of an exit test. Printing a backtrace would take seconds.
    private static func child() -> Self {
        for number in [SIGILL, SIGTRAP] { signal(number, SIG_DFL) }
        let node = Self()
        node.server.append(10)
        return node
    }

    @Test func `a second snapshot during a snapshot traps`() async {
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

    @Test func `a truncation that reaches the floor traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            // A thrown error would also end the process with a failure.
            _ = try? node.takeSnapshot()
            node.store.truncate(node.server, from: 10)
        }
    }

    @Test func `a reset outside an installation traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.store.reset(node.server, after: 20)
        }
    }

    @Test func `a final flush during another flush traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.startFlush()
            _ = node.quarantine()
        }
    }

    @Test func `succeeding a log that has not been closed traps`() async {
        await #expect(processExitsWith: .failure) {
            let node = PreconditionTests.child()
            node.receiveOffer(20)
            _ = ServerLog(succeeding: node.log, isStarting: false)
        }
    }
}
