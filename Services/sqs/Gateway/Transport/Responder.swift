import FlotillaServing
import Foundation
import HTTPTypes
import HummingbirdCore
import NIOCore
import Synchronization

/// Serves the HTTP requests of one connection.
struct Responder: Sendable {
    /// JSON escapes can make a message of 1 MiB six times as long.
    private static let bodyBytesMax = 8 << 20
    private static let contentType = "application/x-amz-json-1.0"
    /// The gateway can't parse the query protocol, and its clients can't parse JSON.
    private static let queryProtocolError = """
        <?xml version="1.0"?><ErrorResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/"><Error>\
        <Type>Sender</Type><Code>AWS.SimpleQueueService.UnsupportedOperation</Code><Message>This is Flotilla's SQS \
        gateway, which supports only the JSON protocol. Upgrade your AWS SDK to a version from 2024 or later.\
        </Message></Error></ErrorResponse>

        """

    let gateway: Gateway
    let connection: Connection

    func respond(to request: Request, _ writer: consuming ResponseWriter) async throws {
        guard request.method == .post, let target = request.head.values(of: "x-amz-target").first else {
            let isProbe = request.method == .get && request.uri.path == "/healthz"
            let page: Response =
                isProbe ? .text("ok\n") : .text(Self.queryProtocolError, type: "text/xml", status: .badRequest)
            return try await writer.write(response: page.head, body: page.body)
        }
        let (start, action) = (NIODeadline.now(), Action(target: target))
        var (head, body) = (HTTPResponse(status: .ok), ByteBuffer())
        var memory: Reservation?
        defer { memory?.release() }
        var keepsConnection = false
        do {
            let (signature, key) = try credentials(of: request)
            let tenant = key?.tenant ?? .default
            let reservation = Reservation(in: gateway.memory, for: tenant, on: connection.channel)
            memory = reservation
            let input = try await Self.readBody(of: request, within: reservation, writer)
            if let signature, let key { try verify(signature, of: request.head, body: input, with: key) }
            guard gateway.connections.assign(connection, to: tenant) else {
                throw SQSError(.serviceUnavailable, "The tenant has reached the gateway's limit connections-max.")
            }
            keepsConnection = true
            guard let action else { throw SQSError(.invalidAction, "The action \(quoting: target) is not valid.") }
            let baseURL = gateway.settings.publicURL ?? "\(gateway.settings.scheme)://\(request.head.authority ?? "")"
            let caller = Call.Caller(
                tenant: try gateway.tenants.tenant(named: tenant), baseURL: baseURL,
                region: signature?.region ?? "us-east-1", connection: connection, memory: reservation)
            body = try await Self.outsideEventLoop(if: !reservation.isEmpty) {
                try await Call(caller, Parameters(json: input)).perform(action).encoded()
            }
        } catch {
            let error = SQSError(error)
            (head.status, body) = (error.kind.status, try error.json.encoded())
            head.headerFields[.queryError] = error.queryError
            gateway.meter.log(error, of: action, on: connection.channel.eventLoop)
        }
        gateway.meter.count(head.status, duration: action == .receiveMessage ? nil : .now() - start)
        head.headerFields[.requestID] = gateway.meter.nextRequestID()
        head.headerFields[.contentType] = Self.contentType
        head.headerFields[.contentLength] = String(body.readableBytes)
        if !keepsConnection { head.headerFields[.connection] = "close" }
        guard memory?.isEmpty == false else {
            return try await writer.write(response: head, body: ResponseBody(byteBuffer: body))
        }
        // A separate last part waits until the client has read the body, so that the memory stays reserved until then.
        var parts = try await writer.writeHead(head)
        try await parts.write(body)
        try await parts.finish(nil)
    }

    /// Returns the request's signature, and the key that must have made it. The key is `nil` if none is required.
    private func credentials(of request: Request) throws(SQSError) -> (Signature?, AccessKeys.Key?) {
        guard request.headers[.origin] == nil else {
            throw SQSError(.accessDenied, "The request has an Origin header. Web pages must not use this gateway.")
        }
        // Without keys, any credentials are accepted, and only their region is of interest.
        guard let keys = gateway.security.keys else { return (try? Signature(request.headers[.authorization]), nil) }
        let signature = try Signature(request.headers[.authorization])
        guard let key = keys[signature.keyID] else {
            throw SQSError(.invalidClientTokenId, "The access key ID is not in the gateway's key file.")
        }
        return (signature, key)
    }

    private func verify(
        _ signature: Signature, of request: HTTPRequest, body: ByteBuffer, with key: AccessKeys.Key
    ) throws(SQSError) {
        try connection.signingKey.withLock { (lastKey) throws(SQSError) in
            try signature.verify(request, body: body, secret: key.secret, at: .now, lastKey: &lastKey)
        }
    }

    private static func readBody(
        of request: Request, within memory: Reservation, _ writer: borrowing ResponseWriter
    ) async throws(SQSError) -> ByteBuffer {
        func admit(_ bytes: Int) throws(SQSError) {
            guard bytes <= bodyBytesMax else {
                throw SQSError(.invalidParameterValue, "A request must not be longer than \(bodyBytesMax) bytes.")
            }
            try memory.cover(bytes)
        }
        try admit(request.headers[.contentLength].map { Int($0) ?? .max } ?? 0)
        var body: ByteBuffer?
        do {
            if request.head.expectsContinue { try await writer.writeInformationalHead(HTTPResponse(status: .continue)) }
            for try await part in request.body {
                try admit((body?.readableBytes ?? 0) + part.readableBytes)
                body.setOrWriteImmutableBuffer(part)
            }
        } catch { throw error as? SQSError ?? SQSError(.serialization, "The request's body is incomplete.") }
        return body ?? ByteBuffer()
    }

    /// Keeps the conversion of large messages from delaying the other connections of the event loop.
    private static func outsideEventLoop(
        if isLarge: Bool, _ work: () async throws -> ByteBuffer
    ) async throws -> ByteBuffer {
        isLarge ? try await withTaskExecutorPreference(globalConcurrentExecutor, operation: work) : try await work()
    }
}

extension HTTPField.Name {
    // These names are valid tokens.
    fileprivate static let requestID = Self("x-amzn-RequestId")!
    fileprivate static let queryError = Self("x-amzn-query-error")!
}
