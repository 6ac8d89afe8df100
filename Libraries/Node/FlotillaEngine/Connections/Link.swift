import FlotillaAccess
import FlotillaConsensus
import FlotillaWire
import NIOCore

/// Identifies a connection of the engine; never used twice in the life of a process.
package struct LinkID: Hashable, Sendable {
    /// The connection's slot in the `LinkTable` in the low 32 bits, and the slot's generation in the high 32 bits.
    @usableFromInline let rawValue: UInt64

    init(slot: Int, generation: UInt32) { rawValue = UInt64(generation) << 32 | UInt64(slot) }
    init(rawValue: UInt64) { self.rawValue = rawValue }

    /// A placeholder ID that matches no connection.
    static let none = LinkID(rawValue: .max)

    var slot: Int { Int(rawValue & 0xffff_ffff) }
}

/// The engine's state for one connection: the identity of the remote process, and the frames that are waiting to be
/// sent.
package final class Link {
    /// The kind of process at the remote end of the connection.
    enum Role {
        /// The handshake is not complete. `dialled` is the peer that this node tried to reach, or `nil` for an incoming
        /// connection.
        case unidentified(dialled: Peer?)
        case peer(Peer)
        /// A client that has all permissions.
        case client
        /// A client with limited permissions, whose frames are each checked against the access file.
        case limitedClient
        /// This node is closing the connection, and ignores any further frames.
        case refused

        var isUnidentified: Bool { if case .unidentified = self { true } else { false } }
    }

    /// Identifies the connection.
    package let id: LinkID
    var role: Role { didSet { isUnidentified = role.isUnidentified } }
    private(set) var isUnidentified: Bool
    /// Whether the remote process has sent a valid hello, after which its frames may have the full length.
    var hasHello = false
    package var attachment = Attachment()
    /// The identity and address of the remote process.
    let caller: Caller
    /// When the connection was opened.
    let opened: Instant
    /// Whether the engine's owner must close the connection after sending the pending output.
    package internal(set) var closesAfterFlush = false

    /// The finished output buffers, to which nothing more is appended. They are sent before `tail`.
    private var complete: [ByteBuffer] = []
    /// The buffer that frames are written to.
    private var tail = ByteBuffer()
    /// The previous `tail` buffer, which was passed to the socket and is kept so that its storage can be reused.
    private var sent: ByteBuffer?
    private static let keptBytesMax = 512 << 10
    /// The unfinished results frame at the end of `tail`, to which more results may be added. Its length field is not
    /// written yet.
    private var results: OpenResults?
    /// The total number of bytes in the buffers of `complete`.
    private var completeBytes = 0
    /// The number of drained bytes that the engine's owner last reported as not yet written to the socket.
    private(set) var backlog = 0
    /// The number of bytes passed to the engine's owner by `drain` since the owner last reported its `backlog`.
    private var handedBytes = 0
    /// The time since which no bytes of `backlog` have been written to the socket, or `nil` if there is no backlog.
    private var stalledSince: Instant?
    var account = AnswerBudget.Account()
    /// Whether the connection is still in the engine's `LinkTable`.
    fileprivate(set) var isOpen = true
    /// The features that the remote process announced in its hello.
    var features = RemoteCapabilities()
    /// When the client's holds on Raft logs were last renewed together; `nil` if they never were.
    package internal(set) var holdsRenewedAt: Instant?

    /// Whether so much output is unsent that the engine pauses the connection's queries. An owner of the engine that
    /// does not call `Engine.socketHolds` may set this property to apply backpressure.
    package var isChoked: Bool {
        get { unsentBytes >= AnswerBudget.connectionBytes }
        set { backlog = newValue ? AnswerBudget.connectionBytes : 0 }
    }
    /// Whether the link has been added to `Engine.output.links`, and `drain` has not been called since.
    var isDirty = false

    /// The number of the client's commands that have no reply yet. `openCommandBytes` is their total size.
    var openCommands = 0
    var openCommandBytes = 0
    /// The member that the last `commands` frame addressed. Most connections use only one member, so this cache saves a
    /// lookup.
    var lastServer: HostedServer?
    /// The permissions that the access file grants to the remote process, or `nil` if there is no access file or no
    /// certificate.
    var grants: Grants?
    /// Caches a limited client's permissions for the cluster of the member that the client addressed most recently.
    var rights: (server: ServerUID, rights: Rights)?

    private struct OpenResults {
        var type: FrameType
        var server: ServerUID
        var term: Term
        var frameStart: Int
        var headStart: Int
        var count: Int
    }

    init(id: LinkID, role: Role, caller: Caller, opened: Instant) {
        self.id = id
        self.role = role
        isUnidentified = role.isUnidentified
        self.caller = caller
        self.opened = opened
    }

    /// Whether a client is at the other end.
    package var isFromClient: Bool {
        switch role {
        case .client, .limitedClient: true
        case .unidentified, .peer, .refused: false
        }
    }
    var speaker: Speaker { caller.speaker }

    package var peer: Peer? { if case .peer(let peer) = role { peer } else { nil } }

    /// Calls `body` to append frames to the output buffer, after finishing any open results frame.
    @inline(__always)
    func write(_ body: (inout ByteBuffer) -> Void) {
        if results != nil { closeResults() }
        body(&tail)
    }

    /// Appends bytes to the frame that was written last. A short slice is copied, and a long slice is sent as a
    /// separate buffer without copying.
    func append(_ slice: ByteBuffer) {
        if slice.readableBytes <= Self.copyLimit {
            tail.writeRaw(slice)
        } else {
            sealTail()
            complete.append(slice)
            completeBytes += slice.readableBytes
        }
    }

    /// The size up to which copying a slice is cheaper than passing a separate buffer to the socket.
    private static let copyLimit = 16 << 10

    /// Appends the results of commands or queries. The results are added to the open frame if it has the same type,
    /// member and term and is not too long, and otherwise start a new frame.
    ///
    /// - Parameter write: appends items that together fit into one frame, and returns their number.
    func writeResults(_ type: FrameType, server: ServerUID, term: Term, _ write: (inout ByteBuffer) -> Int) {
        if let open = results,
            open.type != type || open.server != server || open.term != term
                || tail.writerIndex - open.frameStart > Limits.appendBytes
        {
            closeResults()
        }
        if results == nil {
            let frameStart = tail.beginFrame(type)
            let headStart = tail.writerIndex
            ResultBatch.begin(server: server, term: term, into: &tail)
            results = OpenResults(
                type: type, server: server, term: term, frameStart: frameStart, headStart: headStart, count: 0)
        }
        let start = tail.writerIndex
        let count = write(&tail)
        guard let open = results, open.count > 0, tail.writerIndex - open.frameStart > Limits.frameBytes,
            let items = tail.getSlice(at: start, length: tail.writerIndex - start)
        else {
            results?.count += count
            return
        }
        // The new items make the frame too long, so move them into a new frame.
        tail.moveWriterIndex(to: start)
        closeResults()
        writeResults(type, server: server, term: term) { buffer in
            buffer.writeImmutableBuffer(items)
            return count
        }
    }

    private func closeResults() {
        guard let open = results else { return }
        results = nil
        // Remove the frame's header if no items were written to the frame.
        guard open.count > 0 else { return tail.moveWriterIndex(to: open.frameStart) }
        ResultBatch.setCount(open.count, from: open.headStart, in: &tail)
        tail.endFrame(from: open.frameStart)
    }

    private func sealTail() {
        guard tail.readableBytes > 0 else { return }
        complete.append(tail)
        completeBytes += tail.readableBytes
        tail = ByteBuffer()
    }

    /// The total number of output bytes that have not been written to the socket yet.
    var unsentBytes: Int { backlog + completeBytes + tail.readableBytes }

    /// Returns whether the send buffer has space for another response from `flow`. Responses from the node itself have
    /// a higher limit, so that they are not blocked by the same client's bulk reads.
    func hasCapacity(for flow: Flow) -> Bool {
        flow == .node ? unsentBytes < 8 * AnswerBudget.connectionBytes : !isChoked
    }

    func noteBacklog(_ bytes: Int, at now: Instant) {
        stalledSince = bytes == 0 ? nil : bytes < backlog + handedBytes ? now : stalledSince ?? now
        (backlog, handedBytes) = (bytes, 0)
    }

    /// Returns whether the connection has unsent output, and the socket has accepted none of it for at least `time`.
    func isStalled(for time: Duration, at now: Instant) -> Bool { stalledSince.map { $0 + time <= now } ?? false }

    /// Passes all pending output buffers to `send`, in order.
    package func drain(_ send: (ByteBuffer) -> Void) {
        closeResults()
        handedBytes += completeBytes + tail.readableBytes
        completeBytes = 0
        for buffer in complete { send(buffer) }
        complete.removeAll(keepingCapacity: true)
        if tail.readableBytes > 0 {
            send(tail)
            // The socket now shares the storage of `tail`, so another write would copy the buffer. Switch to the
            // previous buffer, which the socket has usually released, unless it is far too large. Only peer connections
            // keep this second buffer, because a node has many clients.
            let length = tail.readableBytes
            var next = sent.take() ?? ByteBuffer()
            if peer != nil, tail.capacity <= Self.keptBytesMax { sent = tail }
            if next.capacity > 8 * length { next = ByteBuffer() }
            next.clear(minimumCapacity: min(length, 64 << 10))
            tail = next
        }
        isDirty = false
    }
}

/// The connections of an engine, by `LinkID`. A look-up needs no hashing.
package struct LinkTable {
    private var slots: [Link?] = []
    /// The number of times that each slot has been used, which keeps the ID of a closed connection from matching a new
    /// connection.
    private var generations: [UInt32] = []
    private var free: [Int] = []

    mutating func add(_ role: Link.Role, _ caller: Caller, now: Instant) -> Link {
        let slot = free.popLast() ?? slots.count
        if slot == slots.count {
            slots.append(nil)
            generations.append(0)
        }
        generations[slot] &+= 1
        let link = Link(id: LinkID(slot: slot, generation: generations[slot]), role: role, caller: caller, opened: now)
        slots[slot] = link
        return link
    }

    package subscript(id: LinkID) -> Link? {
        guard id.slot < slots.count, let link = slots[id.slot], link.id == id else { return nil }
        return link
    }

    mutating func remove(_ id: LinkID) -> Link? {
        guard let link = self[id] else { return nil }
        link.isOpen = false
        slots[id.slot] = nil
        free.append(id.slot)
        return link
    }

    /// Clears all cached references to `server`, so that connections do not keep the member and its state machine in
    /// memory.
    func forget(_ server: HostedServer) {
        for case let link? in slots where link.lastServer === server { link.lastServer = nil }
    }

    /// All connections, in the order of their slots.
    package var all: [Link] { slots.compactMap { $0 } }

    /// How many connections are open.
    var count: Int { slots.count - free.count }
}
