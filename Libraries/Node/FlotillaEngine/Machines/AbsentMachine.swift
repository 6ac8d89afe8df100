import FlotillaMachine
import FlotillaWire
import NIOCore

/// A placeholder for a state machine that is unavailable, for example because this executable does not contain it or
/// because it rejects its configuration. The member is halted or stopped, so no entry is ever applied to the
/// placeholder.
final class AbsentMachine: HostedMachine {
    override func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        throw WireError(.malformed, "there is no machine that could read it")
    }
}
