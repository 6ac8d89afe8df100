import DequeModule
import FlotillaMemory
import FlotillaWire
import NIOCore
import Synchronization

/// Passes operations from the callers' threads to the event loop, and limits the number and size of operations in
/// flight.
///
/// Callers encode their operations on their own threads, directly into the frame that will be sent. One wake-up of the
/// event loop covers all operations that are submitted before the loop drains the queue.
final class SubmissionQueue: Sendable {
    /// The result of a submission.
    enum Admission: Sendable {
        case accepted(wake: Bool)
        case full
        case tooLarge
        case shutDown
    }

    /// An encoded operation that is waiting because the client is at its limit of operations in flight.
    struct Waiter: Sendable {
        var route: Int
        var kind: OperationKind
        var item: ByteBuffer
        var sink: Sink
        var correlation: UInt64
        var deadline: NIODeadline
    }

    /// A newly created pipeline that has not been registered with the event loop yet.
    typealias NewPipeline = (number: Int, deliver: PipelineRecord.Deliver)

    /// The frames and new pipelines that one call of `drain` passes to the event loop.
    struct Drained: Sendable {
        var frames: [SubmittedFrame]
        var pipelines: [NewPipeline]
        var isIdle: Bool
    }

    /// Limits the number and the total size of the operations in flight.
    struct Budget: Sendable {
        let countLimit: Int
        let byteLimit: Int
        var openCount = 0
        var openBytes = 0

        func has(_ bytes: Int) -> Bool {
            openCount < countLimit && (openCount == 0 || openBytes + bytes <= byteLimit)
        }

        /// Returns the reason why an encoded operation of `length` bytes cannot be accepted now, or `nil` if it can be
        /// accepted.
        func refusal(_ length: Int, _ kind: OperationKind) -> Admission? {
            if length - kind.itemByteCount > Limits.commandBytesMax { return .tooLarge }
            return has(length) ? nil : .full
        }

        mutating func acquire(_ bytes: Int) {
            openCount += 1
            openBytes += bytes
        }
    }

    fileprivate struct State: Sendable {
        var budget: Budget
        var isShutDown = false
        var wakeUps = WakeUpGate()
        var closed: [SubmittedFrame] = []
        var building: [SubmittedFrame] = []
        /// The index in `building` of the frame for each route and operation kind, indexed by `place(route:kind:)`. An
        /// entry can be stale, and must be checked.
        var positions: [Int] = []
        var waiters = Deque<Waiter>()
        var routes: [RouteKey] = []
        var routeNumbers: [RouteKey: Int] = [:]
        /// The initial capacity of a new frame in bytes, based on the size of recent frames. `itemCapacity` is the
        /// equivalent in operations.
        var capacity = 512
        var itemCapacity = 1
        /// The buffers of completed frames, kept for reuse by new frames.
        var spares: [ByteBuffer] = []
        var spareBytes = 0
        var newPipelines: [NewPipeline] = []
    }

    /// The maximum total capacity of the buffers that are kept for reuse.
    private static let spareBytesMax = 4 * SubmittedFrame.byteTarget

    private let state: Mutex<State>
    private let lastNumber = Atomic<UInt64>(1)

    init(countLimit: Int, byteLimit: Int) {
        state = Mutex(State(budget: Budget(countLimit: countLimit, byteLimit: byteLimit)))
    }

    /// Returns a number that is unique within this client.
    func nextNumber() -> UInt64 { lastNumber.add(1, ordering: .relaxed).newValue }

    /// Returns the number by which operations refer to a route, and assigns the number on first use.
    func route(_ key: RouteKey) -> Int {
        state.withLock { state in
            if let number = state.routeNumbers[key] { return number }
            state.routeNumbers[key] = state.routes.count
            state.routes.append(key)

            return state.routes.count - 1
        }
    }

    /// The route with this number.
    func key(ofRoute number: Int) -> RouteKey { state.withLock { $0.routes[number] } }

    /// Makes a pipeline known to the event loop. Must be called before its first operation is submitted.
    func register(pipeline number: Int, deliver: @escaping PipelineRecord.Deliver) {
        state.withLock { $0.newPipelines.append((number, deliver)) }
    }

    /// Submits an operation that `write` encodes. Returns `full` if the client is at its limit of operations in flight,
    /// or if other operations are waiting for capacity.
    func submit(
        route: Int, kind: OperationKind, sink: Sink, correlation: UInt64, deadline: NIODeadline,
        _ write: (inout ByteBuffer) -> Void
    ) -> Admission {
        let (_, wake, refusal) = submit(count: 1, route: route, kind: kind, sink: sink, deadline: deadline) {
            write(&$1)
            return correlation
        }
        return refusal ?? .accepted(wake: wake)
    }

    /// Submits operations in order until the client reaches its limit of operations in flight. Takes the lock only
    /// once.
    ///
    /// - Parameter write: Encodes the operation at the given position, and returns its correlation number.
    /// - Returns: The number of accepted operations, whether the event loop must be woken, and the reason why the next
    ///   operation was rejected.
    func submit(
        count: Int, route: Int, kind: OperationKind, sink: Sink, deadline: NIODeadline,
        _ write: (Int, inout ByteBuffer) -> UInt64
    ) -> (accepted: Int, wake: Bool, refusal: Admission?) {
        state.withLock { state in
            guard !state.isShutDown else { return (0, false, .shutDown) }
            guard state.waiters.isEmpty else { return (0, false, .full) }
            var accepted = 0
            var refusal: Admission?
            while accepted < count, refusal == nil {
                let position = state.buildingPosition(route: route, kind: kind)
                refusal = state.building[position].fill(from: &accepted, to: count, in: &state.budget, write)
                state.endRun(at: position, sink, deadline)
            }
            return (accepted, accepted > 0 && state.wakeUps.isWakeUpNeeded(mayWait: false), refusal)
        }
    }

    /// Submits an encoded operation. If the client is at its limit of operations in flight, the operation waits in a
    /// FIFO queue.
    func submitOrWait(_ waiter: Waiter) -> Admission {
        state.withLock { state in
            guard !state.isShutDown else { return .shutDown }
            guard waiter.item.readableBytes - waiter.kind.itemByteCount <= Limits.commandBytesMax else {
                return .tooLarge
            }
            if state.waiters.isEmpty, state.budget.has(waiter.item.readableBytes) {
                state.admit(waiter)
            } else {
                state.waiters.append(waiter)
            }
            let isOfTask = if case .caller(.task) = waiter.sink { true } else { false }
            return .accepted(wake: state.wakeUps.isWakeUpNeeded(mayWait: isOfTask))
        }
    }

    /// Holds back the wake-ups for tasks' operations while `count` tasks are resumed, until `releaseWakeUps` is called.
    /// Returns `false` if the wake-ups were already held back.
    func holdWakeUps(for count: Int) -> Bool { state.withLock { $0.wakeUps.hold(for: count) } }

    /// Whether a few of the tasks for which the wake-ups are held back will probably still submit an operation.
    var expectsStragglers: Bool { state.withLock { $0.wakeUps.expectsStragglers } }

    /// Returns whether the caller must wake the event loop for operations that were held back.
    func releaseWakeUps() -> Bool { state.withLock { $0.wakeUps.release() && !$0.isShutDown } }

    /// Removes and returns everything that was submitted since the last call.
    func drain() -> Drained {
        state.withLock { state in
            state.wakeUps.drained()
            state.building.removeAll { $0.items.isEmpty }
            let frames = state.closed.isEmpty ? state.building : state.closed + state.building
            (state.closed, state.building) = ([], [])
            if !frames.isEmpty {
                let size = frames.reduce(0) { max($0, $1.buffer.writerIndex) }
                state.capacity = min(SubmittedFrame.byteTarget, max(512, size.nextPowerOfTwo))
                state.itemCapacity = frames.reduce(0) { max($0, $1.items.count) }
            }
            let pipelines = state.newPipelines
            state.newPipelines = []
            return Drained(
                frames: frames, pipelines: pipelines, isIdle: state.budget.openCount == 0 && state.waiters.isEmpty)
        }
    }

    /// Removes and returns only the pipelines that were registered since the last call.
    func drainPipelines() -> [NewPipeline] {
        state.withLock { state in
            defer { state.newPipelines = [] }
            return state.newPipelines
        }
    }

    /// Releases the capacity of completed operations, and admits waiting operations in order of arrival.
    ///
    /// - Returns: Whether the caller must call `drain`, because submissions do not wake the event loop until then.
    ///   During a hold, draining would split the resumed tasks' operations into several frames.
    func release(count: Int, bytes: Int) -> Bool {
        state.withLock { state in
            state.budget.openCount -= count
            state.budget.openBytes -= bytes
            precondition(
                state.budget.openCount >= 0 && state.budget.openBytes >= 0, "more operations finished than were open")
            if state.waiters.isEmpty, state.wakeUps.isHolding { return false }
            state.wakeUps.expectDrain()
            while let waiter = state.waiters.first, state.budget.has(waiter.item.readableBytes) {
                state.waiters.removeFirst()
                state.admit(waiter)
            }
            return true
        }
    }

    /// Whether operations are waiting for capacity that operations of another route may be using.
    var hasContendingRoutes: Bool { state.withLock { !$0.waiters.isEmpty && $0.routes.count > 1 } }

    /// Admits waiting operations of routes that have few operations in flight, exceeding the limits by up to about 3%.
    /// An overloaded or leaderless cluster therefore cannot block the other clusters. The caller must call `drain`
    /// afterwards.
    func admitWaitersOfSmallRoutes(open: [(route: Int, bytes: Int)]) {
        state.withLock { state in
            let byteLimit = min(state.budget.byteLimit, .max / 2)
            var slots = Share(limit: state.budget.countLimit + state.budget.countLimit / 31)
            var bytes = Share(limit: byteLimit + byteLimit / 31)
            func charge(_ route: Int, _ length: Int) {
                slots.charge(1, to: route)
                bytes.charge(length, to: route)
            }
            for operation in open { charge(operation.route, operation.bytes) }
            // Once an operation of a route is not admitted, admit no later operation of that route, to preserve their
            // order.
            var isRefused = [Bool](repeating: false, count: state.routes.count)
            for waiter in exchange(&state.waiters, with: []) {
                let (route, length) = (waiter.route, waiter.item.readableBytes)
                if !isRefused[route], slots.admits(1, for: route), bytes.admits(length, for: route) {
                    charge(route, length)
                    state.admit(waiter)
                } else {
                    isRefused[route] = true
                    state.waiters.append(waiter)
                }
            }
        }
    }

    /// Keeps the buffer of a completed frame for reuse, because allocating a new buffer costs more than writing the
    /// frame.
    func recycle(_ buffer: ByteBuffer) {
        guard buffer.capacity <= SubmittedFrame.byteTarget else { return }
        state.withLock { state in
            guard state.spareBytes + buffer.capacity <= Self.spareBytesMax, buffer.capacity > 0, !state.isShutDown
            else { return }
            state.spares.append(buffer)
            state.spareBytes += buffer.capacity
        }
    }

    /// Frees the buffers that are kept for reuse by new frames.
    func dropSpares() { state.withLock { ($0.spares, $0.spareBytes) = ([], 0) } }

    /// Removes the waiting operations for which a condition holds.
    func removeWaiters(where condition: (Waiter) -> Bool) -> [Waiter] {
        state.withLock { state in
            guard !state.waiters.isEmpty else { return [] }
            let removed = Array(state.waiters.filter(condition))
            if !removed.isEmpty { state.waiters.removeAll(where: condition) }
            return removed
        }
    }

    /// Rejects all later submissions, and frees the spare buffers.
    func shutDown() {
        state.withLock { state in
            state.isShutDown = true
            (state.spares, state.spareBytes) = ([], 0)
        }
    }
}

extension SubmissionQueue.State {
    /// Returns the index in `building` of the frame that collects operations of this route and kind, and adds the frame
    /// if necessary.
    fileprivate mutating func buildingPosition(route: Int, kind: OperationKind) -> Int {
        while positions.count <= Self.place(route: route, kind: kind) { positions.append(0) }
        let known = positions[Self.place(route: route, kind: kind)]
        if known < building.count, building[known].route == route, building[known].kind == kind { return known }
        positions[Self.place(route: route, kind: kind)] = building.count
        building.append(
            SubmittedFrame(route: route, kind: kind, memory: popSpareBuffer(), capacity: capacity, count: itemCapacity))
        return building.count - 1
    }

    private static let kindCount = OperationKind.allCases.count

    private static func place(route: Int, kind: OperationKind) -> Int { route * kindCount + kind.rawValue }

    /// Returns a buffer for a new frame. A spare buffer that is much larger than recent frames is not reused, because a
    /// frame retains its buffer until the frame's last operation has ended.
    private mutating func popSpareBuffer() -> ByteBuffer {
        guard let length = spares.last?.capacity, length <= 4 * capacity else { return ByteBuffer() }
        spareBytes -= length
        return spares.removeLast()
    }

    /// Records the result sink and the deadline of the operations just added to a frame, and closes the frame if it is
    /// full.
    fileprivate mutating func endRun(at position: Int, _ sink: Sink, _ deadline: NIODeadline) {
        let last = building[position].isTooLong ? building[position].removeLast() : nil
        building[position].endRun(sink, deadline)
        guard last != nil || building[position].isFull else { return }
        building.swapAt(position, building.count - 1)
        let frame = building.removeLast()
        if position < building.count {
            positions[Self.place(route: building[position].route, kind: building[position].kind)] = position
        }
        closed.append(frame)
        guard let last else { return }
        let next = buildingPosition(route: frame.route, kind: frame.kind)
        building[next].append(last.bytes, correlation: last.correlation)
        endRun(at: next, sink, deadline)
    }

    fileprivate mutating func admit(_ waiter: SubmissionQueue.Waiter) {
        let position = buildingPosition(route: waiter.route, kind: waiter.kind)
        budget.acquire(waiter.item.readableBytes)
        building[position].append(waiter.item, correlation: waiter.correlation)
        endRun(at: position, waiter.sink, waiter.deadline)
    }
}

extension Int {
    fileprivate var nextPowerOfTwo: Int { self <= 1 ? 1 : 1 << (bitWidth - (self - 1).leadingZeroBitCount) }
}
