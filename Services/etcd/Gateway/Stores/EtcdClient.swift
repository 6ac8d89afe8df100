import Flotilla
import FlotillaAccess
import NIOCore

/// The client of one connection. Both transports run their calls through it.
final class EtcdClient: Sendable {
    let tenant: Tenant
    let backlog: Backlog
    /// `nil` without a certificate that names the client.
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
    func answer(_ request: Encoded, to head: CallHead, memory: Reservation) async throws -> Encoded {
        guard case .unary(let handle) = head.method.handler else { throw Tree.Outcome.unexpected }
        let answer: Encoded
        if head.method.mayWait {
            answer = try await WaitingCall(head, of: self).run { [self] in
                try await handle(begin(head, memory), request)
            }
        } else {
            defer { tenant.meter.note(duration: .now() - head.start) }
            answer = try await handle(begin(head, memory), request)
        }
        // A write has taken effect by now, so the error must not say that it was refused.
        do { try memory.add(max(0, answer.count - Reservation.callBytes)) } catch { throw EtcdError.timedOut }
        return answer
    }

    /// Runs a streaming call to its end.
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
