import DequeModule
import FlotillaMemory
import FlotillaWire

/// Limits the memory that a node uses to respond to clients to between 64 and 128 MiB, and divides that memory among
/// flows.
///
/// Waiting requests may use one half. Reads from segments and unsent output use the other half, so that waiting
/// requests cannot block responses.
final class AnswerBudget {
    /// When a connection has this many unsent bytes, its queries wait until the client has read more.
    static let connectionBytes = 1 << 20
    /// The memory reserved for one read of log entries from segment files. A read returns more data only if a single
    /// query needs more.
    static let readBytes = 1 << 20
    /// A connection's unsent output is charged to the budget only if the output exceeds this size.
    static let freeBytes = 16 << 10
    /// The approximate memory that a waiting request uses in addition to its body.
    static let requestBytes = 256
    private static let readsPerNode = 16
    private static let readsPerFlow = 8

    /// Records how many of a connection's unsent bytes are charged to each flow, oldest bytes first.
    struct Account {
        fileprivate var parts = Deque<(flow: Flow, bytes: Int)>()
        fileprivate var bytes = 0
    }

    private let halfBytes: Int
    private var requests: Share
    private var output: Share
    private var reads: [(job: UInt64, flow: Flow)] = []
    /// The connections that have unsent output charged to the budget.
    private(set) var links: [Link] = []
    private var hasReleased = false

    init(limit: Int) {
        // Each half of the budget must be large enough for a frame of the maximum size.
        halfBytes = min(max(limit / 2, 32 << 20), 64 << 20)
        requests = Share(limit: halfBytes)
        output = Share(limit: halfBytes)
    }

    var usedBytes: Int { requests.used + output.used }
    var limitBytes: Int { 2 * halfBytes }

    // MARK: Waiting requests

    /// Returns the key under which a request's memory is charged. Each flow has a separate key for its watches, so that
    /// watches cannot use up the memory share of the flow's other queries.
    private func holder(_ flow: Flow, _ isWatch: Bool) -> Int { 2 * flow.index + (isWatch ? 1 : 0) }

    func admitsRequest(of bytes: Int, flow: Flow, isWatch: Bool = false) -> Bool {
        requests.admits(bytes + Self.requestBytes, for: holder(flow, isWatch))
    }

    func chargeRequest(of bytes: Int, flow: Flow, isWatch: Bool = false) {
        requests.charge(bytes + Self.requestBytes, to: holder(flow, isWatch))
    }

    func releaseRequest(of bytes: Int, flow: Flow, isWatch: Bool = false) {
        requests.release(bytes + Self.requestBytes, of: holder(flow, isWatch))
    }

    // MARK: Output

    /// Returns whether the budget has memory for another query result of `flow`.
    ///
    /// The result's size is not known in advance, so it is assumed to equal the flow's unsent output. A flow with much
    /// unsent output therefore pauses its queries well before it must stop applying entries, and leaves the remaining
    /// memory to other flows.
    func admitsAnswer(of flow: Flow) -> Bool {
        output.admits(min(output[flow.index], Limits.frameBytes), for: flow.index)
    }

    /// Returns whether the member identified by `flow` may apply entries. Applying entries needs memory from this
    /// budget, because it produces replies and events for clients.
    @inline(__always)
    func admitsReplies(of flow: Flow) -> Bool {
        output.used == 0 || output[flow.index] <= Self.connectionBytes || output.admits(0, for: flow.index)
    }

    /// Whether so little memory for unsent responses is free that some members may have to wait before they can respond
    /// to clients.
    var isShort: Bool { output.used + Limits.frameBytes > halfBytes - halfBytes / 32 }

    /// Charges the output that was just written to the client connection `link` to `flow`.
    @inline(__always)
    func chargeOutput(on link: Link, to flow: Flow) {
        if link.unsentBytes > Self.freeBytes { chargeLongOutput(on: link, to: flow) }
    }

    private func chargeLongOutput(on link: Link, to flow: Flow) {
        let bytes = link.unsentBytes - link.account.bytes
        guard bytes > 0 else { return }
        if link.account.bytes == 0 { links.append(link) }
        if link.account.parts.last?.flow != flow { link.account.parts.append((flow, 0)) }
        link.account.parts[link.account.parts.count - 1].bytes += bytes
        link.account.bytes += bytes
        output.charge(bytes, to: flow.index)
    }

    /// Releases the memory charged for output that has been written to a socket, or discarded because its connection
    /// closed.
    ///
    /// - Returns: whether any memory was released since the last call.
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
            output.release(taken, of: part.flow.index)
            link.account.bytes -= taken
            left -= taken
            hasReleased = true
        }
    }

    /// Whether `settle` may report released memory after the output of the current event loop turn has been sent.
    var expectsCapacity: Bool { hasReleased || links.contains(where: \.isDirty) }

    // MARK: Reads from segments

    func admitsRead(of flow: Flow) -> Bool {
        reads.count < Self.readsPerNode && reads.count { $0.flow == flow } < Self.readsPerFlow && admitsAnswer(of: flow)
    }

    func chargeRead(_ job: UInt64, to flow: Flow) {
        reads.append((job, flow))
        output.charge(Self.readBytes, to: flow.index)
    }

    func isCharged(_ job: UInt64) -> Bool { reads.contains { $0.job == job } }

    func releaseRead(_ job: UInt64) {
        guard let position = reads.firstIndex(where: { $0.job == job }) else { return }
        output.release(Self.readBytes, of: reads.remove(at: position).flow.index)
        hasReleased = true
    }
}
