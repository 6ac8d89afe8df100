import NIOCore
import NIOEmbedded
import NIOHTTP1
import Testing

@testable import FlotillaServing

struct HTTP1PersistenceTests {
    /// A stand-in for the socket, which records the mode of each close.
    private final class Socket: ChannelOutboundHandler {
        typealias OutboundIn = IOData

        var closings: [CloseMode] = []

        func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
            closings.append(mode)
            if mode == .all { context.close(promise: promise) }
        }
    }

    private static let get = "GET / HTTP/1.1\r\n\r\n"
    private static let ordinary = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
    private static let last = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"

    private final class Server {
        let socket = Socket()
        let channel: EmbeddedChannel

        init() throws {
            channel = EmbeddedChannel(handlers: [
                socket, HTTPResponseEncoder(), ByteToMessageHandler(HTTPRequestDecoder()),
            ])
            try HTTP1Persistence.add(to: channel.pipeline.syncOperations) { _ in }
        }

        /// Returns the number of complete requests that reach the application.
        @discardableResult
        func receive(_ text: String) throws -> Int {
            try channel.writeInbound(ByteBuffer(string: text))
            var count = 0
            while let part = try channel.readInbound(as: HTTPServerRequestPart.self) {
                if case .end = part { count += 1 }
            }
            return count
        }

        func respond(_ headers: HTTPHeaders = ["Content-Length": "2"]) throws -> String {
            let parts: [HTTPServerResponsePart] = [
                .head(HTTPResponseHead(version: .http1_1, status: .ok, headers: headers)),
                .body(.byteBuffer(ByteBuffer(string: "ok"))), .end(nil),
            ]
            for part in parts { try channel.writeOutbound(part) }
            var text = ""
            while let bytes = try channel.readOutbound(as: ByteBuffer.self) { text += String(buffer: bytes) }
            return text
        }
    }

    @Test(arguments: [
        "GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c", "CONNECT a:1 HTTP/1.1", "GET / HTTP/1.0",
        "GET / HTTP/1.0\r\nConnection: keep-alive", "GET / HTTP/1.1\r\nConnection: TE, Close",
    ])
    func `the last request is answered, and later requests are not executed`(head: String) throws {
        let server = try Server()
        #expect(try server.receive(Self.get + head + "\r\n\r\n" + Self.get) == 2)
        #expect(try server.receive(Self.get) == 0)
        #expect(try server.respond() == Self.ordinary && server.socket.closings.isEmpty)
        #expect(try server.respond() == Self.last && server.socket.closings == [.output])
        server.channel.embeddedEventLoop.advanceTime(by: .seconds(30))
        #expect(server.socket.closings == [.output, .all])
    }

    @Test func `the body of the last request is read`() throws {
        let server = try Server()
        try server.receive("POST / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 600000\r\n\r\n")
        let half = String(repeating: "x", count: 300_000)
        #expect(try [server.receive(half), server.receive(half)] == [0, 1])
    }

    @Test func `a response to HEAD has no body, and a response to HTTP 1.0 has no chunks`() throws {
        let server = try Server()
        try server.receive("HEAD / HTTP/1.1\r\n\r\nGET / HTTP/1.0\r\n\r\n")
        #expect(try server.respond() + "ok" == Self.ordinary)
        #expect(try server.respond([:]) == "HTTP/1.0 200 OK\r\nConnection: close\r\n\r\nok")
    }

    @Test(arguments: ["GET / HTTP/2.0\r\n\r\n", "?", "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n?"])
    func `a malformed request gets the last response on its connection`(text: String) throws {
        let server = try Server()
        #expect(throws: HTTPParserError.self) { try server.receive(Self.get + text) }
        #expect(try [server.respond(), server.respond()] == [Self.ordinary, Self.last])
        #expect(server.socket.closings == [.output])
    }

    @Test func `excessive whitespace in a header causes a header overflow error`() throws {
        let server = try Server()
        #expect(throws: HTTPParserError.headerOverflow) {
            try server.receive("GET / HTTP/1.1\r\nName:" + String(repeating: " ", count: 300_000))
        }
    }

    @Test func `a shutdown closes an idle connection, and waits for a running request`() throws {
        let (idle, busy) = (try Server(), try Server())
        for server in [idle, busy] {
            server.channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
        }
        #expect(try busy.receive(Self.get + Self.get) == 1)
        for server in [idle, busy] { server.channel.embeddedEventLoop.advanceTime(by: .seconds(1)) }
        #expect(idle.socket.closings == [.all] && busy.socket.closings.isEmpty)
        #expect(try busy.respond() == Self.last && busy.socket.closings == [.all])
    }
}
