import FlotillaAccess
import FlotillaConsensus
import FlotillaWire
import NIOCore

/// Identifies a connection of the kernel; never used twice in the life of a process.
public struct LinkID: Hashable, Sendable {
    /// The slot in the kernel's table, and above it how often the slot has been used.
    @usableFromInline let rawValue: UInt64

    init(slot: Int, generation: UInt32) { rawValue = UInt64(generation) << 32 | UInt64(slot) }
    init(rawValue: UInt64) { self.rawValue = rawValue }

    /// Stands for no connection.
    static let none = LinkID(rawValue: .max)

    var slot: Int { Int(rawValue & 0xffff_ffff) }
}

/// A connection as the kernel sees it: the process at the other end, and the frames that wait to be sent there.
public final class Link {
    /// What is at the other end.
    enum Role {
        /// The handshake is not over yet. `dialled` is the node that this one has tried to reach; `nil` where the other side
        /// has connected.
        case unidentified(dialled: Peer?)
        case peer(Peer)
        /// A client that may do everything.
        case client
        /// A client for which the access file is asked with each frame.
        case limitedClient
        /// This node closes the connection, and ignores what still arrives.
        case refused

        var isUnidentified: Bool { if case .unidentified = self { true } else { false } }
    }

    /// The hello of a node whose roster has not come yet, and what this node has sent with its own.
    struct Greeting {
        var node: Hello.Node
        var start: Hello.Start
        var introduction: PeerMessage.Introduction
        /// The state of this node when the node sent its roster.
        var founding: FoundingState
    }

    /// Identifies the connection.
    public let id: LinkID
    var role: Role { didSet { isUnidentified = role.isUnidentified } }
    private(set) var isUnidentified: Bool
    var greeting: Greeting?
    /// Who is at the other end, and at which address.
    let caller: Caller
    /// When the connection was opened.
    let opened: Instant
    /// Whether the owner must close the connection once it has sent all that waits.
    public internal(set) var closesAfterFlush = false

    /// Buffers that nothing is appended to any more. They are sent before `tail`.
    private var complete: [ByteBuffer] = []
    /// The buffer that frames are written to.
    private var tail = ByteBuffer()
    /// The `tail` that was last handed to the socket.
    private var sent: ByteBuffer?
    private static let keptBytesMax = 512 << 10
    /// The frame at the end of `tail` while more results may be added to it. Its header has no length yet.
    private var results: OpenResults?
    /// The length of `complete`.
    private var completeBytes = 0
    /// How many bytes the owner holds because the socket has not taken them.
    private(set) var backlog = 0
    /// How many bytes were handed to the owner since it has reported that.
    private var handedBytes = 0
    /// Since when the socket has taken nothing of the backlog.
    private var stalledSince: Instant?
    var account = AnswerBudget.Account()
    /// Whether the kernel still has the connection.
    fileprivate(set) var isOpen = true
    /// The features in the hello of the other side.
    var features = RemoteCapabilities()

    /// Whether so much is unsent that no more answers are made for this connection. An owner that does not call
    /// `Kernel.socketHolds` may set it.
    public var isChoked: Bool {
        get { unsentBytes >= AnswerBudget.connectionBytes }
        set { backlog = newValue ? AnswerBudget.connectionBytes : 0 }
    }
    /// Whether the link waits for `drain`, in `Kernel.output.links` or with the owner.
    var isDirty = false

    /// Commands of the client that have no answer yet, and their bytes.
    var openCommands = 0
    var openCommandBytes = 0
    /// The server that the last commands frame was for. Most connections speak to one server only, so this saves a
    /// look-up.
    var lastServer: HostedServer?
    /// What the access file gives to the other end; `nil` without such a file or a certificate.
    var grants: Grants?
    /// Its rights to the cluster of the server that a limited client has used last.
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
    public var isFromClient: Bool {
        switch role {
        case .client, .limitedClient: true
        case .unidentified, .peer, .refused: false
        }
    }
    var speaker: Speaker { caller.speaker }

    var peer: Peer? { if case .peer(let peer) = role { peer } else { nil } }

    /// Appends frames by writing to the buffer.
    @inline(__always)
    func write(_ body: (inout ByteBuffer) -> Void) {
        if results != nil { closeResults() }
        body(&tail)
    }

    /// Appends bytes to the frame that was written last. Short slices are copied, long ones shared.
    func append(_ slice: ByteBuffer) {
        if slice.readableBytes <= Self.copyLimit {
            tail.writeRaw(slice)
        } else {
            sealTail()
            complete.append(slice)
            completeBytes += slice.readableBytes
        }
    }

    /// Up to this many bytes, copying is cheaper than another buffer for the socket.
    private static let copyLimit = 16 << 10

    /// Appends results of commands, or answers to queries. They share a frame with those before them if type, server
    /// and term are the same and the frame is not long yet.
    ///
    /// - Parameter write: appends items that together fit into one frame, and returns how many.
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
        // Together with the items before them these are too long for one frame. They get their own.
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
        // `write` has appended nothing: the frame is taken back.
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

    /// How many bytes the socket has not taken yet.
    var unsentBytes: Int { backlog + completeBytes + tail.readableBytes }

    /// Whether a flow may add an answer. Requests about the node don't wait behind a client's own bulk reads.
    func hasCapacity(for flow: Int) -> Bool {
        flow == TurnBudget.nodeFlow ? unsentBytes < 8 * AnswerBudget.connectionBytes : !isChoked
    }

    func noteBacklog(_ bytes: Int, at now: Instant) {
        stalledSince = bytes == 0 ? nil : bytes < backlog + handedBytes ? now : stalledSince ?? now
        (backlog, handedBytes) = (bytes, 0)
    }

    /// Whether bytes wait, and the socket has taken none for some time.
    func isStalled(for time: Duration, at now: Instant) -> Bool { stalledSince.map { $0 + time <= now } ?? false }

    /// Hands all that waits to `send`, in order.
    public func drain(_ send: (ByteBuffer) -> Void) {
        closeResults()
        handedBytes += completeBytes + tail.readableBytes
        completeBytes = 0
        for buffer in complete { send(buffer) }
        complete.removeAll(keepingCapacity: true)
        if tail.readableBytes > 0 {
            send(tail)
            // The socket holds the memory of `tail` now, so writing to it would copy everything. It has mostly let go of
            // the buffer before, which is used again if it has about the right size. A node has many clients, so they
            // keep no second buffer.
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

/// The connections of a kernel, by `LinkID`. A look-up needs no hashing.
struct LinkTable {
    private var slots: [Link?] = []
    /// How often each slot has been used, so that the identity of a closed connection finds nothing.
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

    subscript(id: LinkID) -> Link? {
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

    /// Has no connection keep a server in memory, with its whole state.
    func forget(_ server: HostedServer) {
        for case let link? in slots where link.lastServer === server { link.lastServer = nil }
    }

    /// All connections, in the order of their slots.
    var all: [Link] { slots.compactMap { $0 } }

    /// How many connections are open.
    var count: Int { slots.count - free.count }
}
