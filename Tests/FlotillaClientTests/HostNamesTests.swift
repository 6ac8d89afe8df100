import Dispatch
import FlotillaTestNode
import FlotillaWire
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaDNS

/// Tests host name resolution, including lookups to which no DNS server responds.
@Suite(.timeLimit(.minutes(1)), .realTime) struct HostNamesTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()
    /// Blocks a simulated DNS lookup until the test signals the semaphore.
    private let silence = DispatchSemaphore(value: 0)
    private let lookUps = Counted<[String]>([])

    /// Returns a fake resolver that maps a name ending in the digit N to 10.0.0.N. A lookup blocks for the name `gone`,
    /// and for every name while `isSilent` is set.
    private func names(timeout: TimeAmount, isSilent: Counted<Bool> = Counted(false)) -> HostNames {
        HostNames(timeout: timeout) { [silence, lookUps] place in
            lookUps.change { $0.append(place.host) }
            if place.host == "gone" || isSilent.value { silence.wait() }
            guard let digit = place.host.last?.wholeNumberValue,
                let address = try? SocketAddress(ipAddress: "10.0.0.\(digit)", port: place.port)
            else { return .failure(HostNameError(host: place.host, reason: "unknown")) }
            return .success([address])
        }
    }

    private func find(_ host: String, _ names: HostNames) async throws -> [String?] {
        try await names.addresses(of: HostNames.Place(host: host, port: 7401), on: loop).get().map(\.ipAddress)
    }

    @Test func `a hanging DNS lookup does not delay the lookups of other names`() async throws {
        let names = names(timeout: .hours(1))
        let gone = names.addresses(of: HostNames.Place(host: "gone", port: 7401), on: loop)
        #expect(try await find("n2", names) == ["10.0.0.2"])
        #expect(try await find("n3", names) == ["10.0.0.3"])
        silence.signal()
        await #expect(throws: HostNameError(host: "gone", reason: "unknown")) { try await gone.get() }
    }

    @Test func `a hanging DNS lookup times out with an error, and is not started a second time`() async throws {
        let names = names(timeout: .milliseconds(10))
        for _ in 0..<2 {
            let error = await #expect(throws: HostNameError.self) { try await find("gone", names) }
            #expect(error?.description == "the name gone can't be resolved: no name server has responded within 10 ms")
            // The lookup has its own thread, which may not have started before the timeout.
            while lookUps.value.isEmpty { await Task.yield() }
        }
        #expect(lookUps.value == ["gone"])
        silence.signal()
    }

    @Test func `the last known address is used while DNS does not respond`() async throws {
        let isSilent = Counted(false)
        let names = names(timeout: .hours(1), isSilent: isSilent)
        #expect(try await find("n2", names) == ["10.0.0.2"])
        isSilent.change { $0 = true }
        #expect(try await find("n2", names) == ["10.0.0.2"])
        silence.signal()
    }

    @Test func `a numeric IP address is not looked up in DNS`() async throws {
        let node = try await TestNode.start("n1")
        let channel = try await ClientBootstrap(group: loop).connect(
            toHost: "127.0.0.1", port: Int(node.address.port), on: loop, names: names(timeout: .hours(1))
        ).get()
        #expect(lookUps.value.isEmpty)
        try await channel.close()
        await node.stop()
    }

    @Test func `the system resolver resolves localhost to a loopback address`() async throws {
        #expect(try await find("localhost", .system).contains { $0 == "127.0.0.1" || $0 == "::1" })
    }
}
