import Foundation
import NIOCore

/// The requests of one connection. Responses are searched instead of parsed, so that the client uses little CPU time.
final class Exchange: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    struct Tally: Sendable {
        var operations = 0
        var latencies: [Int64] = []
    }

    private enum Step {
        case send, sendBatch, receive
        case delete(count: Int)
    }

    private let signer: Signer
    private let window: Range<NIODeadline>
    private let result: EventLoopPromise<Tally>
    private let send: ByteBuffer
    private let receive: ByteBuffer
    private var step: Step
    private var input = ByteBuffer()
    private var sentAt = NIODeadline.now()
    private var tally = Tally()

    init(_ signer: Signer, cycles: Bool, bodyBytes: Int, window: Range<NIODeadline>, result: EventLoopPromise<Tally>) {
        (self.signer, self.window, self.result, step) = (signer, window, result, cycles ? .sendBatch : .send)
        let message = #""MessageBody":"\#(String(repeating: "x", count: bodyBytes))""#
        send =
            cycles
            ? signer.request("SendMessageBatch", Self.entries(Array(repeating: message, count: 10)))
            : signer.request("SendMessage", message)
        receive = signer.request("ReceiveMessage", #""MaxNumberOfMessages":10,"WaitTimeSeconds":1"#)
    }

    private static func entries(_ members: [String]) -> String {
        #""Entries":[\#(members.enumerated().map { #"{"Id":"\#($0)",\#($1)}"# }.joined(separator: ","))]"#
    }

    func channelActive(context: ChannelHandlerContext) { context.writeAndFlush(wrapOutboundOut(send), promise: nil) }

    func channelInactive(context: ChannelHandlerContext) { fail("the gateway has closed a connection") }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        input.writeImmutableBuffer(unwrapInboundIn(data))
        guard let bodyStart = end(of: "\r\n\r\n", from: 0), let lengthStart = end(of: "ength: ", from: 0),
            let length = Int(text(from: lengthStart, upTo: "\r")), input.readableBytes >= bodyStart + length
        else { return }
        guard input.readableBytesView.starts(with: "HTTP/1.1 200".utf8), end(of: #""SenderFault""#, from: 0) == nil
        else {
            fail(String(buffer: input))
        }
        let now = NIODeadline.now()
        let (operations, request) = advance()
        if window.contains(now) {
            tally.operations += operations
            tally.latencies.append((now - sentAt).nanoseconds)
        }
        input.clear()
        sentAt = now
        guard now < window.upperBound else { return result.succeed(tally) }
        context.writeAndFlush(wrapOutboundOut(request), promise: nil)
    }

    /// Returns the number of operations that the response completes, and the next request.
    private func advance() -> (operations: Int, request: ByteBuffer) {
        switch step {
        case .send: return (1, send)
        case .sendBatch:
            step = .receive
            return (0, receive)
        case .receive:
            var (handles, position) = ([String](), 0)
            while let start = end(of: #""ReceiptHandle":""#, from: position) {
                handles.append(#""ReceiptHandle":"\#(text(from: start, upTo: "\""))""#)
                position = start
            }
            if handles.isEmpty { return (0, receive) }
            step = .delete(count: handles.count)
            return (0, signer.request("DeleteMessageBatch", Self.entries(handles)))
        case .delete(let count):
            step = .sendBatch
            return (count, send)
        }
    }

    /// Returns the position after the next occurrence of `marker` in the input.
    private func end(of marker: StaticString, from start: Int) -> Int? {
        input.withUnsafeReadableBytes { bytes in
            let length = marker.utf8CodeUnitCount
            guard let base = bytes.baseAddress else { return nil }
            var position = start
            while let found = memchr(base + position, Int32(marker.utf8Start[0]), bytes.count - position) {
                position = UnsafeRawPointer(found) - base
                guard position + length <= bytes.count else { return nil }
                if memcmp(found, marker.utf8Start, length) == 0 { return position + length }
                position += 1
            }
            return nil
        }
    }

    private func text(from start: Int, upTo end: Unicode.Scalar) -> String {
        input.withUnsafeReadableBytes {
            String(decoding: $0[start...].prefix { $0 != UInt8(ascii: end) }, as: UTF8.self)
        }
    }
}
