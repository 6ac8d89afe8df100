import Flotilla
import FlotillaAccess
import FlotillaServing
import NIOCore

/// The gateway's state for the etcd client on one connection. Both the gRPC and the JSON transport run their calls
/// through this class.
final class EtcdClient: Sendable {
    let tenant: Tenant
    let backlog: Backlog
    /// The name in the client's certificate and the access rules to check it against, or `nil` if no certificate names
    /// the client.
    private let identity: (name: CertifiedName, security: GatewaySecurity)?

    /// Creates the state for a new connection to a tenant's store.
    ///
    /// - Parameter onPause: Called when a watch pauses because the connection has too many unsent bytes.
    init(
        of tenant: Tenant, identity: (name: CertifiedName, security: GatewaySecurity)?,
        onPause: @escaping @Sendable () -> Void
    ) {
        (self.tenant, self.identity) = (tenant, identity)
        backlog = Backlog(limit: tenant.meter.bufferLimit / 16, onPause: onPause)
    }

    func require(_ right: Right) throws {
        guard let (name, security) = identity,
            let refusal = security.grants(to: name)?.refusal(of: right, to: tenant.name)
        else { return }
        throw EtcdError(.permissionDenied, refusal)
    }

    /// Starts a unary call. The size of the response is added to the reservation `memory`.
    ///
    /// - Parameter complete: Called exactly once, on any thread, unless this method throws.
    func start(
        _ request: Encoded, of head: CallHead, memory: Reservation, on executor: LoopExecutor,
        _ complete: @escaping @Sendable (Result<ByteBuffer, any Error>) -> Void
    ) throws -> RunningCall {
        func run(_ work: @escaping @Sendable () async throws -> ByteBuffer) -> RunningCall {
            .task(
                Task(executorPreference: executor) {
                    do { complete(.success(try await work())) } catch { complete(.failure(error)) }
                })
        }
        guard case .unary(let plan) = head.method.handler, !head.method.mayWait,
            let link = tenant.readyLink(needsLeader: head.needsLeader)
        else { return run { [self] in try await answer(request, to: head, memory: memory) } }
        try require(head.method.right)
        let call = Call(caller: self, head: head, link: link, memory: memory)
        switch try plan(call, request) {
        case .task(let work): return run { try Self.reserve(await work(), in: memory) }
        case .request(let request, let finish):
            request.start { outcome in
                complete(Result { try Self.reserve(finish(call, call.link.accept(outcome)), in: call.memory) })
            }
            return .request(request)
        }
    }

    /// Runs a unary call in the current task, and returns the encoded response.
    func answer(_ request: Encoded, to head: CallHead, memory: Reservation) async throws -> ByteBuffer {
        guard case .unary(let plan) = head.method.handler else { throw Tree.Outcome.unexpected }
        let work: @Sendable () async throws -> ByteBuffer = { [self] in
            let call = try await begin(head, memory)
            return try await plan(call, request).run(call)
        }
        return try Self.reserve(await head.method.mayWait ? WaitingCall(head, of: self).run(work) : work(), in: memory)
    }

    private static func reserve(_ answer: ByteBuffer, in memory: Reservation) throws -> ByteBuffer {
        guard answer.readableBytes > Reservation.callBytes else { return answer }
        // If the response exceeds the gateway's memory limits, report a timeout, which means an unknown outcome. "Too
        // many requests" would be wrong, because the call may be a write that has already taken effect.
        do { try memory.add(answer.readableBytes - Reservation.callBytes) } catch { throw EtcdError.timedOut }
        return answer
    }

    /// Runs a streaming call until it finishes or fails.
    func serve(
        _ stream: RequestStream, of head: CallHead, memory: Reservation, send: @escaping Method.Send
    ) async throws {
        guard case .stream(let handle) = head.method.handler else { throw Tree.Outcome.unexpected }
        try await WaitingCall(head, of: self).run { [self] in
            try await handle(begin(head, memory), stream) { [backlog] answers in
                let bytes = answers.reduce(0) { $0 + $1.count }
                try memory.add(bytes)
                backlog.add(bytes)
                defer { backlog.add(-bytes) }
                try await send(answers)
                memory.remove(bytes)
            }
        }
    }

    private func begin(_ head: CallHead, _ memory: Reservation) async throws -> Call {
        try require(head.method.right)
        if head.needsLeader { try await tenant.requireLeader() }
        return Call(caller: self, head: head, link: try await tenant.link(), memory: memory)
    }
}
