import FlotillaWire
import NIOCore

/// The newest entries of one member, which are not in its memory table or in the write-ahead log yet. The entries are
/// encoded once, contiguously.
///
/// An engine has one open batch for all of its members, so that the same buffer is reused.
struct OpenBatch {
    /// The member to which the entries belong, or `nil` if the batch is empty.
    var server: HostedServer?
    var bytes = ByteBuffer()
    var first: LogIndex = .zero
    var count = 0
    /// The term of the last entry.
    var lastTerm: Term = .zero
    /// The log epoch of all entries in the batch. They share one epoch, because a truncation seals the batch before the
    /// epoch changes.
    var epoch = LogEpoch.zero
}
