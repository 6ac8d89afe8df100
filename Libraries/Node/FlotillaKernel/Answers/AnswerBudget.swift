import DequeModule
import FlotillaMemory
import FlotillaWire

/// Limits the memory that a node uses to respond to clients to 64 to 128 MiB, and divides that memory among flows.
///
/// Waiting requests may use one half. Reads from segments and unsent output use the other half, so that waiting
/// requests cannot block responses.
final class AnswerBudget {
    /// A connection with this many unsent bytes gets no more answers.
    static let connectionBytes = 1 << 20
    /// What one read from segments reserves. It returns more only if a single query needs that.
    static let readBytes = 1 << 20
    /// Up to this size, the output of a connection is not counted.
    static let freeBytes = 16 << 10
    /// About the memory that a waiting request takes beside its body.
    static let requestBytes = 256
    private static let readsPerNode = 16
    private static let readsPerFlow = 8

    /// The unsent output of one connection, oldest first.
    struct Account {
        fileprivate var parts = Deque<(flow: Int, bytes: Int)>()
        fileprivate var bytes = 0
    }

    private let halfBytes: Int
    private var requests: Share
    private var output: Share
    private var reads: [(job: UInt64, flow: Int)] = []
    /// The connections whose output is counted.
    private(set) var links: [Link] = []
    private var hasReleased = false

    init(limit: Int) {
        // Each half must have room for the longest frame.
        halfBytes = min(max(limit / 2, 32 << 20), 64 << 20)
        requests = Share(limit: halfBytes)
        output = Share(limit: halfBytes)
    }

    var usedBytes: Int { requests.used + output.used }

    // MARK: Requests that wait

    /// The watches of a flow are a holder of their own, so that they never take all room from its other queries.
    private func holder(_ flow: Int, _ isWatch: Bool) -> Int { 2 * flow + (isWatch ? 1 : 0) }

    func admitsRequest(of bytes: Int, flow: Int, isWatch: Bool = false) -> Bool {
        requests.admits(bytes + Self.requestBytes, for: holder(flow, isWatch))
    }

    func chargeRequest(of bytes: Int, flow: Int, isWatch: Bool = false) {
        requests.charge(bytes + Self.requestBytes, to: holder(flow, isWatch))
    }

    func releaseRequest(of bytes: Int, flow: Int, isWatch: Bool = false) {
        requests.release(bytes + Self.requestBytes, of: holder(flow, isWatch))
    }

    // MARK: Output

    /// The length of an answer is known only afterwards. It is taken to be as long as the flow's unsent output. So queries
    /// stop well before applying does, and leave the reserve to the other flows.
    func admitsAnswer(of flow: Int) -> Bool { output.admits(min(output[flow], Limits.frameBytes), for: flow) }

    /// Whether a server may apply entries, and so make replies and events.
    @inline(__always)
    func admitsReplies(of flow: Int) -> Bool {
        output.used == 0 || output[flow] <= Self.connectionBytes || output.admits(0, for: flow)
    }

    /// Whether some flows may be waiting for room.
    var isShort: Bool { output.used + Limits.frameBytes > halfBytes - halfBytes / 32 }

    /// Counts what a flow has just written to a client.
    @inline(__always)
    func chargeOutput(on link: Link, to flow: Int) {
        if link.unsentBytes > Self.freeBytes { chargeLongOutput(on: link, to: flow) }
    }

    private func chargeLongOutput(on link: Link, to flow: Int) {
        let bytes = link.unsentBytes - link.account.bytes
        guard bytes > 0 else { return }
        if link.account.bytes == 0 { links.append(link) }
        if link.account.parts.last?.flow != flow { link.account.parts.append((flow, 0)) }
        link.account.parts[link.account.parts.count - 1].bytes += bytes
        link.account.bytes += bytes
        output.charge(bytes, to: flow)
    }

    /// Releases the output that sockets have taken, or that was dropped with its connection.
    ///
    /// - Returns: whether any room has become free since the last call.
    func settle() -> Bool {
        if !links.isEmpty {
            for link in links { release(link.account.bytes - (link.isOpen ? link.unsentBytes : 0), on: link) }
            links.removeAll { $0.account.bytes == 0 }
        }
        return exchange(&hasReleased, with: false)
    }

    private func release(_ bytes: Int, on link: Link) {
        var left = bytes
        while left > 0, let part = link.account.parts.popFirst() {
            let taken = min(left, part.bytes)
            if taken < part.bytes { link.account.parts.prepend((part.flow, part.bytes - taken)) }
            output.release(taken, of: part.flow)
            link.account.bytes -= taken
            left -= taken
            hasReleased = true
        }
    }

    /// Whether `settle` may find more room once this turn's output is sent.
    var expectsCapacity: Bool { hasReleased || links.contains(where: \.isDirty) }

    // MARK: Reads from segments

    func admitsRead(of flow: Int) -> Bool {
        reads.count < Self.readsPerNode && reads.count { $0.flow == flow } < Self.readsPerFlow && admitsAnswer(of: flow)
    }

    func chargeRead(_ job: UInt64, to flow: Int) {
        reads.append((job, flow))
        output.charge(Self.readBytes, to: flow)
    }

    func isCharged(_ job: UInt64) -> Bool { reads.contains { $0.job == job } }

    func releaseRead(_ job: UInt64) {
        guard let position = reads.firstIndex(where: { $0.job == job }) else { return }
        output.release(Self.readBytes, of: reads.remove(at: position).flow)
        hasReleased = true
    }
}
