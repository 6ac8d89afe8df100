import DequeModule
import Flotilla
import FlotillaMemory
import NIOCore

/// A command that can wait in a `CommandWindow`.
protocol WaitingCommand: Sendable {
    var byteCount: Int { get }
    /// Whether the reply may contain values, whose size is not known in advance.
    var returnsValues: Bool { get }
    var isCancelled: Bool { get }
    func send(_ complete: @escaping StoreRequest.Complete)
}

/// Limits the number of a store's commands in flight, and queues further commands in order. More concurrent commands
/// would not increase throughput, and would delay lease renewals.
///
/// While another store of the gateway is in use, the window is narrow. The busy store's commands then move through the
/// gateway and the nodes in short batches, which shortens the waits of the other store's calls.
///
/// `@unchecked Sendable` is safe because the state is accessed only on the event loop.
final class CommandWindow<Command: WaitingCommand>: @unchecked Sendable {
    /// The size of the wide window. Each command in flight uses units according to its size.
    private static var wideUnits: Int { 1_024 }
    /// The smallest size of the narrow window.
    private static var narrowUnits: Int { 128 }
    /// The part of a command's latency that the processing on a busy host can explain. Widening the window for this part
    /// would only lengthen the queues, and with them the latency.
    private static var processingNanoseconds: UInt64 { 6_000_000 }
    /// The narrow window has one unit for this many nanoseconds of further latency, so that a store with distant
    /// members or slow disks keeps its throughput.
    private static var nanosecondsPerUnit: UInt64 { 24_000 }

    private let loop: any EventLoop
    private let isOtherStoreInUse: @Sendable () -> Bool
    private var usedUnits = 0
    private var bytes = InFlightLimit(minimum: 512 << 10)
    /// Counts the commands that may have large replies. A node stops applying commands while it has too many unsent
    /// replies.
    private var readers = InFlightLimit(minimum: 32)
    /// The shortest latency of the commands of the last one or two seconds.
    private var shortestLatency = RecentMinimum(periodSeconds: 1)
    private var waiting = Deque<(request: Command, complete: StoreRequest.Complete, deadline: NIODeadline)>()
    private var isSending = false

    /// Creates an empty window.
    ///
    /// - Parameter loop: The event loop of the store's Flotilla client.
    init(on loop: any EventLoop, isOtherStoreInUse: @escaping @Sendable () -> Bool) {
        (self.loop, self.isOtherStoreInUse) = (loop, isOtherStoreInUse)
    }

    func add(_ request: Command, _ complete: @escaping StoreRequest.Complete) {
        guard loop.inEventLoop else { return loop.execute { self.add(request, complete) } }
        if waiting.isEmpty, hasCapacity(for: request) { return send(request, complete) }
        waiting.append((request, complete, loop.now + RequestLimits.time))
    }

    private func hasCapacity(for request: Command) -> Bool {
        let loop = loop
        guard bytes.hasCapacity(at: loop.now), !request.returnsValues || readers.hasCapacity(at: loop.now) else {
            return false
        }
        guard usedUnits >= Self.narrowUnits else { return true }
        guard usedUnits < Self.wideUnits else { return false }
        let latencyOfUsedUnits = Self.processingNanoseconds + UInt64(usedUnits) * Self.nanosecondsPerUnit
        return latencyOfUsedUnits < shortestLatency.nanoseconds ?? 0 || !isOtherStoreInUse()
    }

    private func send(_ request: Command, _ complete: @escaping StoreRequest.Complete) {
        // Each 8 KiB uses a unit. The upper limit allows at least two large commands in flight, so that their
        // replication overlaps.
        let units = min(Self.narrowUnits / 2, 1 + request.byteCount >> 13)
        let start = loop.now
        usedUnits += units
        bytes.add(request.byteCount)
        readers.add(request.returnsValues ? 1 : 0)
        request.send { [self, loads = (bytes: bytes.used, readers: readers.used)] result in
            usedUnits -= units
            bytes.add(-request.byteCount)
            readers.add(request.returnsValues ? -1 : 0)
            if case .success = result {
                let now = loop.now
                shortestLatency.record(
                    nanoseconds: now.uptimeNanoseconds &- start.uptimeNanoseconds, at: now.uptimeNanoseconds)
                bytes.recordSuccess(under: loads.bytes, since: start, at: now)
                readers.recordSuccess(under: loads.readers, since: start, at: now)
            }
            complete(result)
            sendWaiting()
        }
    }

    private func sendWaiting() {
        // Prevent recursion. After the Flotilla client has shut down, each request completes synchronously and calls
        // this method again.
        guard !exchange(&isSending, with: true) else { return }
        defer { isSending = false }
        while let next = waiting.first?.request, next.isCancelled || hasCapacity(for: next),
            let (request, complete, deadline) = waiting.popFirst()
        {
            if request.isCancelled {
                complete(.failure(CancellationError()))
            } else if deadline < loop.now {
                // Fail with `FlotillaError.timeout`, because callers that retry a command during an outage treat this
                // error as temporary.
                complete(.failure(FlotillaError(.timeout, "too many commands were waiting")))
            } else {
                send(request, complete)
            }
        }
    }
}
