import Dispatch
import FlotillaTestNode
import FlotillaWire
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaDNS

/// Host names, for some of which no name server answers.
@Suite(.timeLimit(.minutes(1)), .realTime) struct HostNamesTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()
    /// Keeps a look-up waiting that no name server answers.
    private let silence = DispatchSemaphore(value: 0)
    private let lookUps = Counted<[String]>([])

    /// Names that end in a digit have an address with that digit, as long as name servers answer.
    private func names(patience: TimeAmount, isSilent: Counted<Bool> = Counted(false)) -> HostNames {
        HostNames(patience: patience) { [silence, lookUps] place in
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

    @Test func `a name that nobody answers for holds up no other`() async throws {
        let names = names(patience: .hours(1))
        let gone = names.addresses(of: HostNames.Place(host: "gone", port: 7401), on: loop)
        #expect(try await find("n2", names) == ["10.0.0.2"])
        #expect(try await find("n3", names) == ["10.0.0.3"])
        silence.signal()
        await #expect(throws: HostNameError(host: "gone", reason: "unknown")) { try await gone.get() }
    }

    @Test func `a name server that is silent is told, and its name is asked for once`() async throws {
        let names = names(patience: .milliseconds(10))
        for _ in 0..<2 {
            let error = await #expect(throws: HostNameError.self) { try await find("gone", names) }
            #expect(error?.description == "the name gone can't be resolved: no name server has responded within 10 ms")
        }
        #expect(lookUps.value == ["gone"])
        silence.signal()
    }

    @Test func `the last address is used while name servers are silent`() async throws {
        let isSilent = Counted(false)
        let names = names(patience: .hours(1), isSilent: isSilent)
        #expect(try await find("n2", names) == ["10.0.0.2"])
        isSilent.change { $0 = true }
        #expect(try await find("n2", names) == ["10.0.0.2"])
        silence.signal()
    }

    @Test func `a numeric address is not looked up`() async throws {
        let node = try await TestNode.start("n1")
        let channel = try await ClientBootstrap(group: loop).connect(
            toHost: "127.0.0.1", port: Int(node.address.port), on: loop, names: names(patience: .hours(1))
        ).get()
        #expect(lookUps.value.isEmpty)
        try await channel.close()
        await node.stop()
    }

    @Test func `the system knows this host`() async throws {
        #expect(try await find("localhost", .system).contains { $0 == "127.0.0.1" || $0 == "::1" })
    }
}
