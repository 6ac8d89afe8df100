import Dispatch
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaDNS

/// Tests a DNS lookup that outlasts the event loop that asked for it.
@Suite(.timeLimit(.minutes(1)), .realTime) struct LateLookUpTests {
    @Test func `a request ends with its event loop, and the lookup still serves other event loops`() async throws {
        let silence = DispatchSemaphore(value: 0)
        let address = try SocketAddress(ipAddress: "10.0.0.1", port: 7401)
        let names = HostNames(timeout: .hours(1)) { _ in
            silence.wait()
            return .success([address])
        }
        let place = HostNames.Place(host: "n1", port: 7401)
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let (failures, failed) = AsyncStream.makeStream(of: (any Error).self)
        names.addresses(of: place, on: group.next()).whenFailure { failed.yield($0) }
        let other = names.addresses(of: place, on: MultiThreadedEventLoopGroup.singleton.next())
        try await group.shutdownGracefully()
        failed.finish()
        #expect(await failures.contains { $0 is HostNameError })
        silence.signal()
        #expect(try await other.get() == [address])
    }
}
