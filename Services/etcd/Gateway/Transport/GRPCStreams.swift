import DequeModule
import NIOCore

/// The open streams of a connection. It writes their answers in turns, as far as the client's windows and the socket allow.
/// An answer that must wait stays in its stream, so a cancellation frees it.
struct GRPCStreams {
    /// The most that is written between two flushes, and in one turn of a stream.
    private static let batchBytes = 256 << 10
    /// A stream is frozen if its window has stayed closed for this time.
    static let frozenSeconds = 5

    var writer = HTTP2Writer()
    var isSocketFull = false
    private(set) var open: [StreamID: GRPCStream] = [:]
    private var connectionWindow = HTTP2Limits.firstWindow
    /// The window with which each stream begins. The client may change it at any time.
    private var streamWindow = HTTP2Limits.firstWindow
    /// The streams that wait for their turn, and those that wait for the connection's window. Some may have ended.
    private var ready = Deque<StreamID>()
    private var starved = Deque<StreamID>()

    private var hasCapacity: Bool { !isSocketFull && writer.byteCount < Self.batchBytes }
    /// Whether `writeWaiting` has work.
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

    /// Writes what a stream has to send, now or in its turn. The stream is removed with its last frame.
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

    // MARK: Windows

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

    /// Returns the streaming calls whose clients have stopped reading. Call it at most once per second.
    ///
    /// A stream that waits for the socket or for the connection's window is not frozen, because ending the stream would
    /// not help the other streams.
    func checkForFrozenStreams() -> [GRPCStream] {
        let stalled = open.values.filter { $0.holdsBacklog && streamWindow + $0.credit <= 0 }
        for stream in stalled { stream.stalledChecks = isSocketFull ? 0 : stream.stalledChecks + 1 }
        return stalled.filter { $0.stalledChecks > Self.frozenSeconds }
    }

    private static func check(_ window: Int) throws {
        if window > HTTP2Limits.highest { throw HTTP2Error(.flowControl, "a window can't have \(window) bytes") }
    }
}
