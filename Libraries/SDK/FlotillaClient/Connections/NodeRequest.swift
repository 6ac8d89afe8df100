import FlotillaWire
import NIOCore

/// A request from a client to a node, other than a state machine command or query.
enum NodeRequest: Sendable {
    case plain(ClientRequest)
    /// A request followed by an extra byte in its frame.
    case flagged(ClientRequest, UInt8 = 1)
    case healing(HealingRequest)

    func writeFrame(correlation: UInt64, into buffer: inout ByteBuffer) {
        switch self {
        case .plain(let request), .flagged(let request, _):
            buffer.writeFrame(request.frameType, correlation: correlation) { buffer in
                request.encodeBody(into: &buffer)
                if case .flagged(_, let flag) = self { buffer.writeLittle(flag) }
            }
        case .healing(let request):
            buffer.writeFrame(number: HealingRequest.frameType, correlation: correlation, request.encodeBody)
        }
    }

    /// A description of the request for error messages. See `ClientRequest.purpose`.
    var purpose: String {
        switch self {
        case .plain(let request), .flagged(let request, _): request.purpose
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
