import Flotilla
import FlotillaAccess

/// The client of one connection. Both transports run their calls through it.
final class EtcdClient: Sendable {
    let tenant: Tenant
    let backlog: Backlog
    /// `nil` without TLS.
    private let identity: (name: CertifiedName, security: GatewaySecurity)?

    init(of tenant: Tenant, identity: (name: CertifiedName, security: GatewaySecurity)?) {
        (self.tenant, self.identity) = (tenant, identity)
        backlog = Backlog(limit: tenant.meter.bufferLimit / 16)
    }

    func require(_ right: Right) throws {
        guard let (name, security) = identity,
            let refusal = security.grants(to: name)?.refusal(of: right, to: tenant.name)
        else { return }
        throw EtcdError(.permissionDenied, refusal)
    }

    /// Runs a call with one answer. The answer is part of `memory` afterwards.
    func answer(_ request: Encoded, to method: Method, memory: Reservation) async throws -> Encoded {
        guard case .unary(let handle) = method.handler else { throw Tree.Outcome.unexpected }
        try require(.read)
        let start = ContinuousClock.now
        defer { tenant.meter.note(duration: .now - start) }
        let answer = try await handle(Call(caller: self, link: tenant.link(), memory: memory), request)
        // A write has taken effect by now, so the error must not say that it was refused.
        do { try memory.add(max(0, answer.count - Reservation.callBytes)) } catch { throw EtcdError.timedOut }
        return answer
    }

    /// Runs a streaming call to its end.
    func serve(
        _ stream: RequestStream, of method: Method, memory: Reservation, send: @escaping Method.Send
    ) async throws {
        guard case .stream(let handle) = method.handler else { throw Tree.Outcome.unexpected }
        try require(.read)
        try tenant.add(stream, of: self)
        defer { tenant.remove(stream) }
        try await stream.run { [self] in
            try await handle(Call(caller: self, link: tenant.link(), memory: memory), stream) { [backlog] answers in
                let bytes = answers.reduce(0) { $0 + $1.count }
                try memory.add(bytes)
                backlog.add(bytes)
                defer { backlog.add(-bytes) }
                try await send(answers)
                memory.remove(bytes)
            }
        }
    }
}
