import FlotillaWire
import NIOCore

/// Anything that a client asks a node, apart from commands and queries.
enum NodeRequest: Sendable {
    case plain(ClientRequest)
    /// With a flag behind the request, which nodes of earlier releases ignore.
    case flagged(ClientRequest)
    case healing(HealingRequest)

    func writeFrame(correlation: UInt64, into buffer: inout ByteBuffer) {
        switch self {
        case .plain(let request), .flagged(let request):
            buffer.writeFrame(request.frameType, correlation: correlation) { buffer in
                request.encodeBody(into: &buffer)
                if case .flagged = self { buffer.writeBool(true) }
            }
        case .healing(let request):
            buffer.writeFrame(number: HealingRequest.frameType, correlation: correlation, request.encodeBody)
        }
    }

    /// See `ClientRequest.purpose`.
    var purpose: String {
        switch self {
        case .plain(let request), .flagged(let request): request.purpose
        case .healing(let request):
            switch request.action {
            case .awaitReadiness: "whether it is ready"
            case .setIntent: "to set the size of a cluster"
            case .forgetCluster(let name, _): "to forget cluster \(name)"
            case .listNames: "for the names in the catalogue"
            case .forceShrink(let name, _): "to shrink cluster \(name) to its own member"
            }
        }
    }

    func isAnswered(by error: FlotillaError) -> Bool {
        if case .plain(let request) = self { request.isAnswered(by: error) } else { false }
    }
}
