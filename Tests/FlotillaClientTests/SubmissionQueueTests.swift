import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaClient

/// Tests how the submission queue divides operations into frames.
@Suite struct SubmissionQueueTests {
    private let queue = SubmissionQueue(countLimit: 1_000, byteLimit: 1 << 30)

    private func submit(_ bytes: Int) -> SubmissionQueue.Admission {
        queue.submit(
            route: 0, kind: .command, sink: .pipeline(1), correlation: UInt64(bytes), deadline: .distantFuture
        ) { buffer in
            CommandItem.append(hasSession: true, into: &buffer) { $0.writeRepeatingByte(7, count: bytes) }
        }
    }

    @Test("No frame is longer than the limit, even if a long command follows a short one")
    func longCommands() throws {
        // This payload size makes a command exactly as large as the limit, because its prefix takes 28 bytes.
        let longest = Limits.commandBytesMax - 28
        for bytes in [200_000, longest, 10, longest, longest] {
            guard case .accepted = submit(bytes) else {
                Issue.record("\(bytes) bytes are refused")
                return
            }
        }
        let waiter = SubmissionQueue.Waiter(
            route: 0, kind: .command, item: ByteBuffer(repeating: 1, count: longest), sink: .pipeline(1),
            correlation: 9, deadline: .distantFuture)
        _ = submit(10)
        guard case .accepted = queue.submitOrWait(waiter) else {
            Issue.record("the one that waits is refused")
            return
        }
        let frames = queue.drain().frames
        #expect(
            frames.flatMap { $0.items.map(\.correlation) }
                == [200_000, longest, 10, longest, longest, 10, 9].map(UInt64.init))
        for frame in frames {
            #expect(frame.buffer.readableBytes <= Limits.frameBytes)
            for item in frame.items {
                #expect(item.offset >= SubmittedFrame.headByteCount)
                #expect(item.offset + item.length <= frame.buffer.writerIndex)
            }
        }
    }

    @Test("No frame has more operations than a node accepts")
    func shortItems() {
        let queue = SubmissionQueue(countLimit: 20_000, byteLimit: 1 << 30)
        let (accepted, _, _) = queue.submit(
            count: 20_000, route: 0, kind: .leaderQuery, sink: .pipeline(1), deadline: .distantFuture
        ) { number, buffer in
            buffer.writeRepeatingByte(0, count: OperationKind.leaderQuery.itemByteCount)
            return UInt64(number)
        }
        let counts = queue.drain().frames.map(\.items.count)
        #expect(accepted == 20_000 && counts == [8_192, 8_192, 3_616])
    }

    @Test("A batch of commands is split into frames that stay within the size limit")
    func batches() throws {
        let sizes = [100_000, Limits.commandBytesMax - 28, 100]
        let (accepted, _, refusal) = queue.submit(
            count: sizes.count, route: 0, kind: .command, sink: .pipeline(1), deadline: .distantFuture
        ) { number, buffer in
            CommandItem.append(hasSession: true, into: &buffer) { $0.writeRepeatingByte(7, count: sizes[number]) }
            return UInt64(number)
        }
        #expect(accepted == 3 && refusal == nil)
        let frames = queue.drain().frames
        #expect(frames.flatMap { $0.items.map(\.correlation) } == [0, 1, 2])
        #expect(frames.allSatisfy { $0.buffer.readableBytes <= Limits.frameBytes })
    }

    @Test("Each route and operation kind keeps its own frame and order, even when another frame is closed")
    func manyRoutes() {
        for round in 0..<3 {
            for route in 0..<50 {
                for kind in [OperationKind.command, .lowCommand] {
                    _ = queue.submit(
                        route: route, kind: kind, sink: .pipeline(1), correlation: UInt64(round),
                        deadline: .distantFuture
                    ) { buffer in
                        CommandItem.append(hasSession: true, into: &buffer) {
                            $0.writeRepeatingByte(7, count: route == 3 && kind == .command ? 200_000 : 10)
                        }
                    }
                }
            }
        }
        let frames = queue.drain().frames
        #expect(frames.count == 102)
        for own in Dictionary(grouping: frames, by: { [$0.route, $0.kind.rawValue] }).values {
            #expect(own.flatMap { $0.items.map(\.correlation) } == [0, 1, 2])
        }
    }

    @Test func `a route that has used up the limit of operations in flight does not block another route`() throws {
        let routes = try ["busy", "quiet"].map { queue.route(RouteKey(cluster: try ClusterName($0), lane: 0)) }
        for _ in 0..<1_000 { _ = submit(10) }
        _ = queue.drain()
        for route in routes {
            _ = queue.submitOrWait(
                SubmissionQueue.Waiter(
                    route: route, kind: .command, item: ByteBuffer(repeating: 1, count: 50), sink: .pipeline(1),
                    correlation: 9, deadline: .distantFuture))
        }
        queue.admitWaitersOfSmallRoutes(open: Array(repeating: (routes[0], 50), count: 1_000))
        #expect(queue.drain().frames.map(\.route) == [routes[1]])
    }
}
