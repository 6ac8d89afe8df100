import DequeModule
import FlotillaMemory
import FlotillaWire
import NIOCore
import Synchronization

/// Passes operations from the callers' threads to the event loop, and limits how many are open.
///
/// Callers encode their operations on their own threads, directly into the frame that will be sent. The event loop is
/// woken only once for all that waits.
final class SubmissionQueue: Sendable {
    /// The result of a submission.
    enum Admission: Sendable {
        case accepted(wake: Bool)
        case full
        case tooLarge
        case shutDown
    }

    /// An encoded operation that waits for room.
    struct Waiter: Sendable {
        var route: Int
        var kind: OperationKind
        var item: ByteBuffer
        var sink: Sink
        var correlation: UInt64
        var deadline: NIODeadline
    }

    /// A pipeline that the event loop does not know yet.
    typealias NewPipeline = (number: Int, deliver: PipelineRecord.Deliver)

    /// What the event loop takes at once.
    struct Drained: Sendable {
        var frames: [SubmittedFrame]
        var pipelines: [NewPipeline]
        var isIdle: Bool
    }

    /// Limits the number and the total size of the open operations.
    struct Budget: Sendable {
        let countLimit: Int
        let byteLimit: Int
        var openCount = 0
        var openBytes = 0

        func has(_ bytes: Int) -> Bool {
            openCount < countLimit && (openCount == 0 || openBytes + bytes <= byteLimit)
        }

        /// Why an operation whose item has this length can't be accepted now.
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
        var wakePending = false
        var closed: [SubmittedFrame] = []
        var building: [SubmittedFrame] = []
        /// By `place(route:kind:)`: the position in `building` of that frame, if it is there.
        var positions: [Int] = []
        var waiters = Deque<Waiter>()
        var routes: [RouteKey] = []
        var routeNumbers: [RouteKey: Int] = [:]
        /// The sizes of the latest frames, in bytes and operations. New frames get as much memory.
        var capacity = 512
        var itemCapacity = 1
        /// The memory of earlier frames, for new ones.
        var spares: [ByteBuffer] = []
        var spareBytes = 0
        var newPipelines: [NewPipeline] = []
        var nextNumber: UInt64 = 1
    }

    /// How many bytes such buffers may have together.
    private static let spareBytesMax = 4 * SubmittedFrame.byteTarget

    private let state: Mutex<State>

    init(countLimit: Int, byteLimit: Int) {
        state = Mutex(State(budget: Budget(countLimit: countLimit, byteLimit: byteLimit)))
    }

    /// A number that is given out only once.
    func nextNumber() -> UInt64 {
        state.withLock { state in
            state.nextNumber += 1
            return state.nextNumber
        }
    }

    /// The number of a route, by which operations refer to it.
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

    /// Submits an operation, which `write` encodes as an item, if there is room and no other operation waits for it.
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

    /// Submits operations in order until there is no room. Takes the lock only once for all of them.
    ///
    /// - Parameter write: encodes the item at a position, and returns its correlation.
    /// - Returns: how many were accepted, and why the next one was not.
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
            return (accepted, accepted > 0 && state.wakeNeeded(), refusal)
        }
    }

    /// Submits an encoded operation. If there is no room, it waits for its turn.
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
            return .accepted(wake: state.wakeNeeded())
        }
    }

    /// Removes and returns everything that was submitted since the last call.
    func drain() -> Drained {
        state.withLock { state in
            state.wakePending = false
            state.building.removeAll { $0.items.isEmpty }
            let frames = state.closed.isEmpty ? state.building : state.closed + state.building
            (state.closed, state.building) = ([], [])
            if let size = frames.lazy.map(\.buffer.writerIndex).max(), let count = frames.lazy.map(\.items.count).max()
            {
                state.capacity = min(SubmittedFrame.byteTarget, max(512, size.nextPowerOfTwo))
                state.itemCapacity = count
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

    /// Releases the room of ended operations, and accepts those that have waited longest. The caller must call `drain`
    /// afterwards: until then, submissions don't wake the event loop.
    func release(count: Int, bytes: Int) {
        state.withLock { state in
            state.budget.openCount -= count
            state.budget.openBytes -= bytes
            precondition(
                state.budget.openCount >= 0 && state.budget.openBytes >= 0, "more operations finished than were open")
            state.wakePending = true
            while let waiter = state.waiters.first, state.budget.has(waiter.item.readableBytes) {
                state.waiters.removeFirst()
                state.admit(waiter)
            }
        }
    }

    /// Whether operations wait for room that those of another route may have.
    var hasContendingRoutes: Bool { state.withLock { !$0.waiters.isEmpty && $0.routes.count > 1 } }

    /// Lets routes with few open operations exceed the limits by about 3 %, so that a cluster that is flooded or has no
    /// leader can't block the others. The caller must call `drain` afterwards.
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
            // The operations of one route keep their order.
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

    /// Takes the memory of a frame that is not used any more. New memory would cost more than writing the frame.
    func recycle(_ buffer: ByteBuffer) {
        guard buffer.capacity <= SubmittedFrame.byteTarget else { return }
        state.withLock { state in
            guard state.spareBytes + buffer.capacity <= Self.spareBytesMax, buffer.capacity > 0, !state.isShutDown
            else { return }
            state.spares.append(buffer)
            state.spareBytes += buffer.capacity
        }
    }

    /// Frees the memory that is kept for new frames.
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

    /// Refuses all later submissions.
    func shutDown() {
        state.withLock { state in
            state.isShutDown = true
            (state.spares, state.spareBytes) = ([], 0)
        }
    }
}

extension SubmissionQueue.State {
    /// The position of the frame that collects operations of this route and kind. Adds one if there is none.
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

    /// Notes who waits for the last items of a frame, and closes the frame if it is full.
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

    /// Whether the caller must wake the event loop. Returns `true` only once until the event loop has taken all.
    fileprivate mutating func wakeNeeded() -> Bool {
        defer { wakePending = true }
        return !wakePending
    }
}

extension Int {
    fileprivate var nextPowerOfTwo: Int { self <= 1 ? 1 : 1 << (bitWidth - (self - 1).leadingZeroBitCount) }
}
