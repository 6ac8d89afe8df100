import FlotillaMachine
import FlotillaNode
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests a client that violates the protocol.
@Suite(.timeLimit(.minutes(1)), .realTime) struct BrokenProtocolTests {
    /// Sends bytes to a local port, and returns everything that is received until the connection is closed.
    private func exchange(_ bytes: ByteBuffer, with port: UInt16) throws -> ByteBuffer {
        let descriptor = try Sockets.tcp()
        defer { close(descriptor) }
        try #require(Sockets.connect(descriptor, toLoopbackPort: port))
        let sent = bytes.withUnsafeReadableBytes { write(descriptor, $0.baseAddress, $0.count) }
        try #require(sent == bytes.readableBytes)
        var received = ByteBuffer()
        var part = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = read(descriptor, &part, part.count)
            guard count > 0 else { return received }
            received.writeBytes(part[..<count])
        }
    }

    @Test func `requests that precede a malformed frame are answered before the connection is closed`() async throws {
        let path = NSTemporaryDirectory() + "flotilla-broken-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        let node = try await EmbeddedNode.start("n1", in: path, machines: MachineRegistry())
        var bytes = ByteBuffer()
        bytes.writeFrame(.hello) { Hello(role: .client(1)).encode(into: &$0) }
        let request = ClientRequest.listNodes(after: nil)
        bytes.writeFrame(request.frameType, correlation: 7) { request.encodeBody(into: &$0) }
        // Append a malformed `commands` frame, whose body is too short for its header.
        bytes.writeFrame(.commands) { $0.writeInteger(UInt8(1)) }
        var received = try exchange(bytes, with: node.address.port)
        var types: [UInt8] = []
        while true {
            let header = received.withUnsafeReadableBytes { bytes in
                try? FrameHeader.load(from: bytes, limit: Limits.frameBytes)
            }
            guard let header, received.readableBytes >= header.frameLength else { break }
            received.moveReaderIndex(forwardBy: header.frameLength)
            types.append(header.type)
        }
        #expect(types == [FrameType.welcome, .nodes, .error].map(\.rawValue))
        node.askToStop()
        try await node.ended()
    }
}
