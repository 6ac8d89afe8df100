import DequeModule
import NIOCore

/// The open streams of an HTTP/2 connection. Writes their responses round-robin, as far as the flow-control windows and
/// the socket allow. An unsent response stays in its stream, so cancelling the stream frees the response.
struct GRPCStreams {
    /// The maximum number of bytes that are written between two flushes, and for one stream before the next stream is
    /// served.
    private static let batchBytes = 256 << 10
    /// A stream is considered *frozen*, and may be aborted, if its send window has been exhausted for this many
    /// seconds.
    static let frozenSeconds = 5

    var writer = HTTP2Writer()
    var isSocketFull = false
    private(set) var open: [StreamID: GRPCStream] = [:]
    private var connectionWindow = HTTP2Limits.firstWindow
    /// The initial send window of each stream. The client can change this setting at any time.
    private var streamWindow = HTTP2Limits.firstWindow
    /// The streams that have data to write, in round-robin order. `starved` holds the streams that are waiting for the
    /// connection's send window. Both queues can contain closed streams.
    private var ready = Deque<StreamID>()
    private var starved = Deque<StreamID>()

    private var hasCapacity: Bool { !isSocketFull && writer.byteCount < Self.batchBytes }
    /// Whether `writeWaiting` can write anything now.
    var canWrite: Bool { hasCapacity && hasWaiting }
    private var hasWaiting: Bool { !ready.isEmpty || connectionWindow > 0 && !starved.isEmpty }

    mutating func add(_ stream: GRPCStream) { open[stream.id] = stream }

    mutating func remove(_ id: StreamID) -> GRPCStream? {
        if ready.count + starved.count > 2 * open.count + 100 {
            ready.removeAll { [open] in open[$0] == nil }
            starved.removeAll { [open] in open[$0] == nil }
        }
        return open.removeValue(forKey: id)
    }

    /// Writes a stream's unsent data now, or queues the stream behind other waiting streams. The stream is removed
    /// after its last frame is written.
    mutating func send(_ stream: GRPCStream) {
        guard !stream.isQueued, stream.hasUnsent else { return }
        if hasCapacity, !hasWaiting { return write(stream) }
        stream.isQueued = true
        ready.append(stream.id)
    }

    mutating func writeWaiting() {
        while hasCapacity, let id = (connectionWindow > 0 ? starved.popFirst() : nil) ?? ready.popFirst() {
            if let stream = open[id] { write(stream) }
        }
    }

    private mutating func write(_ stream: GRPCStream) {
        let room = max(0, min(connectionWindow, streamWindow + stream.credit, Self.batchBytes))
        connectionWindow -= stream.writeMessages(atMost: room, to: &writer)
        if stream.writeEnd(to: &writer) { open[stream.id] = nil }
        stream.isQueued = stream.hasUnsent && streamWindow + stream.credit > 0
        guard stream.isQueued else { return }
        if connectionWindow > 0 { ready.append(stream.id) } else { starved.append(stream.id) }
    }

    // MARK: Flow control

    mutating func widen(_ id: StreamID, by bytes: Int) throws {
        if id == 0 {
            connectionWindow += bytes
            try Self.check(connectionWindow)
        } else if let stream = open[id] {
            stream.credit += bytes
            stream.stalledChecks = 0
            try Self.check(streamWindow + stream.credit)
            send(stream)
        }
    }

    mutating func setStreamWindow(to bytes: Int) throws {
        guard bytes > exchange(&streamWindow, with: bytes) else { return }
        for id in Array(open.keys) { try widen(id, by: 0) }
    }

    /// Returns the streaming calls whose clients have stopped reading, so that the stream's own flow-control window has
    /// stayed exhausted. Call this method at most once per second.
    ///
    /// A stream that waits for the socket or for the connection's window is not returned, because ending that stream
    /// would not help the other streams.
    func checkForFrozenStreams() -> [GRPCStream] {
        let stalled = open.values.filter { $0.holdsBacklog && streamWindow + $0.credit <= 0 }
        for stream in stalled { stream.stalledChecks = isSocketFull ? 0 : stream.stalledChecks + 1 }
        return stalled.filter { $0.stalledChecks > Self.frozenSeconds }
    }

    private static func check(_ window: Int) throws {
        if window > HTTP2Limits.highest { throw HTTP2Error(.flowControl, "a window can't have \(window) bytes") }
    }
}
