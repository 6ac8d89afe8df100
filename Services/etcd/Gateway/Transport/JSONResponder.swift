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

/// Serves etcd's JSON API and HTTP pages such as `/health` on one connection, over HTTP/1 or HTTP/2.
struct JSONResponder: Sendable {
    private static let json = "application/json"
    /// Limits the large conversions that are submitted to the shared threads, so that other tasks wait for at most one.
    private static let conversions = AsyncSemaphore(ProcessInfo.processInfo.activeProcessorCount)

    let caller: EtcdClient
    /// `nil` for HTTP/2.
    var inputEnd: InputEnd?

    /// Serves a connection that uses HTTP/1.
    static func add(to accepted: AcceptedConnection, for caller: EtcdClient, logger: Logger) throws {
        let (inputEnd, channel) = (InputEnd(of: accepted), accepted.channel)
        let responder = Self(caller: caller, inputEnd: inputEnd)
        try channel.syncOptions?.setOption(.allowRemoteHalfClosure, value: true)
        try channel.pipeline.syncOperations.addHandler(inputEnd)
        let server = HTTP1Server(onError: accepted.note) { request, writer, _ in
            if request.head.expectsContinue { try await writer.writeInformationalHead(HTTPResponse(status: .continue)) }
            let response = await responder.respond(to: request)
            try await writer.write(response: response.head, body: response.body)
            inputEnd.setWaiting(false)
        }
        server.setup(channel: channel, logger: logger).whenComplete { result in
            let connection: HTTP1Channel.Value
            do { connection = try result.get() } catch { return accepted.close(after: error) }
            let task = Task(executorPreference: LoopExecutor(channel.eventLoop)) {
                await server.handle(value: connection, logger: logger)
            }
            // Cancel the task when the connection closes. An idle watch would otherwise never notice that its client
            // has disconnected.
            channel.closeFuture.whenComplete { _ in task.cancel() }
        }
    }

    func respond(to request: Request) async -> Response {
        var head: CallHead?
        do {
            guard request.headers[.origin] == nil else {
                throw EtcdError(.permissionDenied, "Origin: web pages must not use this gateway")
            }
            if request.method == .get || request.method == .head, let page = try await page(request) { return page }
            guard let method = try Method.at(jsonPath: request.uri.path) else {
                return .text("Not Found\n", status: .notFound)
            }
            guard request.method == .post else { return .text("Method Not Allowed\n", status: .methodNotAllowed) }
            let read = try CallHead(method, request)
            head = read
            return try await call(read, request.body)
        } catch {
            // Count HTTP parser and I/O errors as cancellations, because they are caused by the client and close its
            // connection.
            let error = Task.isCancelled || error is HTTPParserError || error is IOError ? .canceled : EtcdError(error)
            return fail(head, with: error)
        }
    }

    /// Counts a failed request, and returns its response.
    func fail(_ head: CallHead? = nil, with error: EtcdError) -> Response {
        caller.tenant.meter.noteEnd(of: head, with: error)
        return .text(error.json, type: Self.json, status: error.status)
    }

    private func page(_ request: Request) async throws -> Response? {
        switch request.uri.path {
        case "/version":
            let (server, cluster) = (EtcdVersion.server, EtcdVersion.cluster)
            return .text(
                #"{"etcdserver":"\#(server)","etcdcluster":"\#(cluster)","storage":"\#(cluster)"}"#, type: Self.json)
        case "/metrics":
            try caller.require(.observe)
            return .metrics(of: [caller.tenant], for: request)
        default: return await Probe(request.uri)?.respond(for: [caller.tenant])
        }
    }

    private func call(_ head: CallHead, _ parts: RequestBody) async throws -> Response {
        let (method, limits) = (head.method, caller.tenant.settings.limits)
        try caller.require(method.right)
        if method.waitsForEvents { inputEnd?.setWaiting(true) }
        caller.tenant.processor.recordRequest(to: caller.tenant)
        let memory = try Reservation(of: caller.tenant.meter)
        var body: [UInt8] = []
        for try await part in parts {
            try limits.check(jsonByteCount: body.count + part.readableBytes)
            try memory.add(part.readableBytes)
            body += part.readableBytesView
        }
        let requests = try await Self.convert(byteCount: body.count) {
            try JSONRequest.split(body).map { try JSONRequest.encode($0, as: method.request) }
        }
        for request in requests { try limits.check(byteCount: request.count) }
        if method.isStream {
            let stream = RequestStream(memory: memory)
            try requests.forEach(stream.append)
            stream.finish()
            return response { writer in
                // Many watches can receive events at once, so their responses are converted outside the event loop.
                try await withTaskExecutorPreference(method.waitsForEvents ? globalConcurrentExecutor : nil) {
                    try await serve(stream, of: head, memory: memory, to: &writer)
                }
            }
        }
        guard requests.count == 1 else { throw EtcdError(.invalidArgument, "\(method.name) takes only one request") }
        let answer = try await head.withDeadline {
            Encoded(buffer: try await caller.answer(requests[0], to: head, memory: memory))
        }
        let text = try await Self.convert(byteCount: answer.count) { try method.json(of: answer) }
        caller.tenant.meter.noteEnd(of: head, with: nil)
        // A short response is sent in one write, together with its headers.
        if text.count <= Reservation.callBytes { return response(ResponseBody(byteBuffer: ByteBuffer(bytes: text))) }
        return response(length: text.count) { writer in
            // Write the response in 64 KiB chunks, so that the memory reservation lasts until the client has read most
            // of the response.
            for start in stride(from: 0, to: text.count, by: 64 << 10) {
                try await writer.write(ByteBuffer(bytes: text[start...].prefix(64 << 10)))
            }
            withExtendedLifetime(memory) {}
        }
    }

    /// Runs a conversion to or from JSON. A small message is converted on the current executor, which for HTTP/1 is the
    /// event loop, to save two thread switches. A large message would delay the other connections of that loop.
    static func convert<Value>(byteCount: Int, _ body: () throws -> Value) async throws -> Value {
        guard byteCount > 4 << 10 else { return try body() }
        return try await conversions.withPermit {
            try await withTaskExecutorPreference(globalConcurrentExecutor) { try body() }
        }
    }

    private func response(
        length: Int? = nil, _ write: @escaping @Sendable (inout any ResponseBodyWriter) async throws -> Void
    ) -> Response {
        let body = ResponseBody(contentLength: length) { writer in
            try await write(&writer)
            try await writer.finish(nil)
        }
        return response(body)
    }

    private func response(_ body: ResponseBody) -> Response {
        Response(status: .ok, headers: [.contentType: Self.json], body: body)
    }

    /// Serves a streaming call as newline-delimited JSON. Each response is written as one HTTP chunk, because some
    /// clients parse each chunk separately.
    private func serve(
        _ stream: RequestStream, of head: CallHead, memory: Reservation, to writer: inout any ResponseBodyWriter
    ) async throws {
        // The `inout` writer cannot be used from another task, so the call runs in a child task and passes one batch of
        // responses at a time to this task.
        let (batches, source) = AsyncStream.makeStream(of: [Encoded].self)
        let sent = Signal()
        async let failure: EtcdError? = {
            defer { source.finish() }
            do {
                try await head.withDeadline {
                    try await caller.serve(stream, of: head, memory: memory) { answers in
                        source.yield(answers)
                        guard await sent.wait() else { throw CancellationError() }
                    }
                }
                return nil
            } catch { return EtcdError(error) }
        }()
        for await answers in batches {
            let lines = try await Self.convert(byteCount: answers.reduce(0) { $0 + $1.count }) {
                try answers.map {
                    ByteBuffer(bytes: Array(#"{"result":"#.utf8) + (try head.method.json(of: $0)) + Array("}\n".utf8))
                }
            }
            try await writer.write(contentsOf: lines)
            sent.raise()
        }
        caller.tenant.meter.noteEnd(of: head, with: await failure)
        if let error = await failure { try await writer.write(ByteBuffer(string: error.jsonInStream)) }
    }
}

extension CallHead {
    fileprivate convenience init(_ method: Method, _ request: Request) throws {
        func field(_ name: String) -> String? { request.headers.first { $0.name.canonicalName == name }?.value }
        try self.init(
            method, timeout: field("grpc-timeout"), needsLeader: field("grpc-metadata-hasleader") == "true",
            authority: request.head.authority ?? "")
    }

    fileprivate func withDeadline<Value: Sendable>(
        _ work: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        guard deadline != .distantFuture else { return try await work() }
        return try await race(work) { [deadline] in
            try await Task.sleep(for: Duration(deadline - .now()))
            return .deadlineExceeded
        }
    }
}

extension HTTPRequest {
    var expectsContinue: Bool { headerFields[.expect]?.lowercased() == "100-continue" }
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

    /// The error message as a JSON string literal. The fallback is never used, because encoding a string cannot fail.
    private var quoted: String { (try? Google_Protobuf_StringValue(message).jsonString()) ?? "null" }

    fileprivate var json: String { #"{"error":\#(quoted),"message":\#(quoted),"code":\#(code.rawValue)}"# }

    fileprivate var jsonInStream: String {
        let phrase = HTTPResponseStatus(statusCode: status.code).reasonPhrase
        return #"{"error":{"grpc_code":\#(code.rawValue),"http_code":\#(status.code),"message":\#(quoted),"#
            + #""http_status":"\#(phrase)","code":\#(code.rawValue)}}\#n"#
    }
}
