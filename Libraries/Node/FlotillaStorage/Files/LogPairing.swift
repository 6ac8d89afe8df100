import FlotillaWire
import NIOCore

/// Proves that a data directory and a write-ahead log were last used together, so that neither is an outdated copy.
///
/// The identity files of both directories contain a token, which the node replaces at every startup and shutdown. The
/// log's file is written first and also keeps the previous token, so the files still match after a crash between the
/// two writes. A third write removes the previous token, which then belongs only to outdated copies.
struct LogPairing: Equatable {
    /// The token, or 0 if the file has none. Release 0.6 removes the token when it rewrites the file `node`.
    private var token: UInt64 = 0
    private var previous: UInt64 = 0

    init() {}

    /// Returns the pairing that replaces this pairing of a data directory.
    func next(random: UInt64) -> LogPairing {
        var next = LogPairing()
        (next.token, next.previous) = (max(1, token &+ random), token)
        return next
    }

    /// Stops accepting the previous token. Call this method once the data directory's token is durable.
    mutating func confirm() { previous = 0 }

    /// Returns whether a data directory with this pairing may use a write-ahead log with the pairing `log`.
    func accepts(log: LogPairing) -> Bool { token == 0 || token == log.token || token == log.previous }

    func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(token)
        buffer.writeLittle(previous)
    }

    init(from reader: inout WireReader) throws(WireError) {
        token = try reader.integer()
        previous = try reader.integer()
    }
}
