import Flotilla
import FlotillaAccess
import FlotillaServing
import Foundation
import HTTPTypes
import HummingbirdCore
import Logging
import NIOCore
import NIOHTTP1
import SwiftProtobuf

/// Serves HTTP/1.1 on one connection: the calls as JSON, and the pages that etcd has.
struct JSONResponder: Sendable {
    private static let json = "application/json"
    private let caller: EtcdClient

    static func add(to channel: any Channel, for caller: EtcdClient, logger: Logger) {
        let responder = Self(caller: caller)
        let server = HTTP1Channel(
            responder: { request, writer, _ in
                if request.headers[.expect] == "100-continue" {
                    try await writer.writeInformationalHead(HTTPResponse(status: .continue))
                }
                let response = await responder.respond(to: request)
                try await writer.write(response: response.head, body: response.body)
            }, configuration: HTTP1Channel.Configuration())
        server.setup(channel: channel, logger: logger).whenComplete { result in
            guard case .success(let connection) = result else { return channel.close(promise: nil) }
            let task = Task { await server.handle(value: connection, logger: logger) }
            // Otherwise a quiet watch would outlive its client.
            channel.closeFuture.whenComplete { _ in task.cancel() }
        }
    }

    private func respond(to request: Request) async -> Response {
        do {
            guard request.headers[.origin] == nil else {
                throw EtcdError(.permissionDenied, "Origin: web pages must not use this gateway")
            }
            if request.method == .get, let page = try await page(request) { return page }
            guard let method = try Method.at(jsonPath: request.uri.path) else {
                return .text("Not Found\n", status: .notFound)
            }
            guard request.method == .post else { return .text("Method Not Allowed\n", status: .methodNotAllowed) }
            return try await call(method, request)
        } catch {
            let error = EtcdError(error)
            caller.tenant.meter.noteEnd(with: error)
            return .text(error.json, type: Self.json, status: error.status)
        }
    }

    private func page(_ request: Request) async throws -> Response? {
        switch request.uri.path {
        case "/version": return .text(#"{"etcdserver":"\#(Call.etcdVersion)","etcdcluster":"3.5.0"}"#, type: Self.json)
        case "/health":
            let isHealthy = await caller.tenant.hasLeader()
            return .text(#"{"health":"\#(isHealthy)"}"#, type: Self.json, status: isHealthy ? .ok : .serviceUnavailable)
        case "/metrics":
            try caller.require(.observe)
            return .metrics(of: [caller.tenant], for: request)
        default: return nil
        }
    }

    private func call(_ method: Method, _ request: Request) async throws -> Response {
        try caller.require(.read)
        let memory = try Reservation(of: caller.tenant.meter)
        var body: [UInt8] = []
        for try await part in request.body {
            guard body.count + part.readableBytes <= RequestLimits.jsonBytes else {
                throw EtcdError(.resourceExhausted, "the body has more than \(RequestLimits.jsonBytes) bytes")
            }
            try memory.add(part.readableBytes)
            body += part.readableBytesView
        }
        let requests = try JSONRequest.split(body).map { try JSONRequest.encode($0, as: method.request) }
        if method.isStream {
            let needsLeader = request.headers.contains {
                $0.name.canonicalName == "grpc-metadata-hasleader" && $0.value == "true"
            }
            let stream = RequestStream(needsLeader: needsLeader, memory: memory)
            try requests.forEach(stream.append)
            stream.finish()
            return response { try await serve(stream, of: method, memory: memory, to: &$0) }
        }
        guard requests.count == 1 else { throw EtcdError(.invalidArgument, "\(method.name) takes only one request") }
        let text = try method.json(of: await caller.answer(requests[0], to: method, memory: memory))
        caller.tenant.meter.noteEnd(with: nil)
        return response(length: text.count) { writer in
            // In pieces, so that the reservation lasts until the client has read most of it.
            for start in stride(from: 0, to: text.count, by: 64 << 10) {
                try await writer.write(ByteBuffer(bytes: text[start...].prefix(64 << 10)))
            }
            withExtendedLifetime(memory) {}
        }
    }

    private func response(
        length: Int? = nil, _ write: @escaping @Sendable (inout any ResponseBodyWriter) async throws -> Void
    ) -> Response {
        let body = ResponseBody(contentLength: length) { writer in
            try await write(&writer)
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: Self.json], body: body)
    }

    /// Each answer is one chunk, since some clients parse chunk by chunk.
    private func serve(
        _ stream: RequestStream, of method: Method, memory: Reservation, to writer: inout any ResponseBodyWriter
    ) async throws {
        // The writer can't leave this task, so the call hands over one batch at a time.
        let (batches, source) = AsyncStream.makeStream(of: [Encoded].self)
        let sent = Signal()
        async let failure: EtcdError? = {
            defer { source.finish() }
            do {
                try await caller.serve(stream, of: method, memory: memory) { answers in
                    source.yield(answers)
                    guard await sent.wait() else { throw CancellationError() }
                }
                return nil
            } catch { return EtcdError(error) }
        }()
        for await answers in batches {
            try await writer.write(
                contentsOf: answers.map {
                    ByteBuffer(bytes: Array(#"{"result":"#.utf8) + (try method.json(of: $0)) + Array("}\n".utf8))
                })
            sent.raise()
        }
        caller.tenant.meter.noteEnd(with: await failure)
        if let error = await failure { try await writer.write(ByteBuffer(string: error.jsonInStream)) }
    }
}

extension Response {
    static func metrics(of tenants: [Tenant], for request: Request) -> Response {
        let format = MetricsText.Format(accept: request.headers[.accept])
        return .text(StoreMeter.text(of: tenants, as: format), type: format.contentType)
    }
}

extension Method {
    fileprivate func json(of answer: Encoded) throws -> [UInt8] {
        var options = JSONEncodingOptions()
        options.preserveProtoFieldNames = true
        return try response.init(serializedBytes: answer).jsonUTF8Bytes(options: options)
    }
}

extension EtcdError {
    fileprivate var status: HTTPResponse.Status { HTTPResponse.Status(code: code.httpStatus) }

    /// Encoding a string can't fail.
    private var quoted: String { (try? Google_Protobuf_StringValue(message).jsonString()) ?? "null" }

    fileprivate var json: String { #"{"error":\#(quoted),"message":\#(quoted),"code":\#(code.rawValue)}"# }

    fileprivate var jsonInStream: String {
        let phrase = HTTPResponseStatus(statusCode: status.code).reasonPhrase
        return #"{"error":{"grpc_code":\#(code.rawValue),"http_code":\#(status.code),"message":\#(quoted),"#
            + #""http_status":"\#(phrase)"}}\#n"#
    }
}
