import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests that `queue dead` lists all dead letters, or reports that the list is truncated.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct QueueDeadListTests {
    /// Returns a queue that contains only dead letters: `count` messages of `bytes` bytes each.
    private func queue(_ count: Int, bytes: Int) -> Queue {
        var queue = Queue()
        var effects = Effects()
        let context = ApplyContext(
            index: 1, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: 0)
        for number in 1...count {
            let body = ByteBuffer(repeating: UInt8(ascii: "x"), count: bytes)
            _ = queue.apply(.enqueue(body), at: context, effects: &effects)
            _ = queue.apply(.reject([UInt64(number)]), at: context, effects: &effects)
        }
        return queue
    }

    @Test(arguments: [1_000, 1_001]) func `a truncated list is reported`(count: Int) async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(queue(count, bytes: 1)) }) { endpoint, _ in
            let ran = await flotilla(["queue", "dead", "--cluster", "jobs", "--endpoints", endpoint])
            #expect(ran.exitCode == 0 && ran.output.split(separator: "\n").count == 1_000)
            #expect(ran.errors.contains("increase --count") == (count > 1_000))
        }
    }

    @Test(arguments: [(3, 600_000), (1_200, 1)])
    func `all dead letters are listed, however long and many they are`(count: Int, bytes: Int) async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(queue(count, bytes: bytes)) }) { endpoint, _ in
            let ran = await flotilla(
                ["queue", "dead", "--count", "2000", "--cluster", "jobs", "--endpoints", endpoint])
            #expect(ran.exitCode == 0)
            let lines = ran.output.utf8.count { $0 == UInt8(ascii: "\n") }
            #expect(lines == count, "nothing says that there are more")
        }
    }
}
