import FlotillaWire
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaSecurity

@Suite(.timeLimit(.minutes(1)), .realTime) struct SilentPeerTests {
    @Test func `an outgoing connection times out if the peer does not answer the TLS handshake`() async throws {
        let stage = try CertificateStage()
        try stage.write("client/app")
        let settings = try TLSSettings(try await stage.credentials())
        let group = MultiThreadedEventLoopGroup.singleton
        let listener = try await ServerBootstrap(group: group).bind(host: "127.0.0.1", port: 0).get()
        let port = try #require(listener.localAddress?.port)
        let address = NodeAddress(host: "127.0.0.1", port: UInt16(port))
        let opened = ClientBootstrap(group: group)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    _ = try settings.secure(channel, to: address, within: .milliseconds(50))
                }
            }
            .connect(host: "127.0.0.1", port: port).flatMap { $0.whenSecured(true) }
        await #expect {
            try await opened.get()
        } throws: { error in
            (error as? TLSFailure)?.description == "it did not respond to the TLS handshake in time"
        }
        try await listener.close().get()
    }
}
