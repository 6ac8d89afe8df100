import FlotillaWire
import NIOCore

/// The entries that were last added to a log, and are neither in its memory table nor in the write-ahead log yet. They
/// are encoded once, back to back.
///
/// A kernel has one such batch for all its servers, so the same memory is used again and again.
struct OpenBatch {
    /// The server whose entries these are; `nil` while there are none.
    var server: HostedServer?
    var bytes = ByteBuffer()
    var first: LogIndex = .zero
    var count = 0
    /// The term of the last entry.
    var lastTerm: Term = .zero
    /// The log's epoch, the same for all entries: a truncation seals the batch first.
    var epoch = LogEpoch.zero
}
