import FlotillaWire
import NIOCore

/// Faults of individual messages between members that TCP would never cause: loss, duplication and reordering.
///
/// Only Raft messages are affected, because Raft must tolerate these faults on any transport. The rest of the protocol
/// between nodes relies on ordered connections.
package struct FrameChaos: Equatable, Sendable {
    /// How many messages in a thousand are lost.
    package var lossPerMille = 0
    /// The probability, per thousand, that a message is delivered a second time after a delay.
    package var repeatPerMille = 0
    /// The probability, per thousand, that a message is delayed so that later messages overtake it.
    package var latePerMille = 0
    /// The range of delays for reordered and duplicated messages, in nanoseconds.
    package var lateness: ClosedRange<UInt64> = 1_000_000...300_000_000

    /// The host whose messages are affected; `nil` for all nodes.
    package var sender: Int?

    /// Creates a value with no message faults enabled.
    package init() {}

    var isCalm: Bool { lossPerMille == 0 && repeatPerMille == 0 && latePerMille == 0 }

    /// Whether these faults apply to a frame type.
    static func concerns(_ type: UInt8) -> Bool {
        type >= FrameType.appendEntries.rawValue && type <= FrameType.removed.rawValue
    }

    /// Removes and returns the first complete frame; `nil` if there is none.
    static func nextFrame(of buffer: inout ByteBuffer) -> (type: UInt8, bytes: ByteBuffer)? {
        guard let length: UInt32 = buffer.getInteger(at: buffer.readerIndex, endianness: .little),
            let type: UInt8 = buffer.getInteger(at: buffer.readerIndex + 4),
            let bytes = buffer.readSlice(length: Int(length) + 4)
        else { return nil }
        return (type, bytes)
    }
}
