import NIOCore

/// Limits the work in flight to the amount that the store completes in half a second. A lease renewal waits in the Raft
/// log behind all of that work.
///
/// The limit starts at a minimum, at most doubles with each round trip, and returns to the minimum within two seconds
/// after the load has ended. A sudden burst therefore cannot use a limit that a different load has earned.
struct InFlightLimit {
    private static let targetNanoseconds = 500_000_000

    private let minimum: Int
    private(set) var used = 0
    /// The highest amounts that were found acceptable in the current second and in the previous second.
    private var (current, previous) = (0, 0)
    private var periodEnd = NIODeadline.distantPast

    init(minimum: Int) { self.minimum = minimum }

    mutating func hasCapacity(at now: @autoclosure () -> NIODeadline) -> Bool {
        guard used >= minimum else { return true }
        advance(to: now())
        return used < max(current, previous)
    }

    mutating func add(_ amount: Int) { used += amount }

    /// Records that an operation has succeeded.
    ///
    /// - Parameter load: The amount in flight directly after the operation was added.
    mutating func recordSuccess(under load: Int, since start: NIODeadline, at now: NIODeadline) {
        guard 2 * load > minimum else { return }
        advance(to: now)
        let nanoseconds = max(Int((now - start).nanoseconds), Self.targetNanoseconds / 2)
        current = max(current, load * Self.targetNanoseconds / nanoseconds)
    }

    private mutating func advance(to now: NIODeadline) {
        guard now >= periodEnd else { return }
        (previous, current) = (now < periodEnd + .seconds(1) ? current : 0, 0)
        periodEnd = now + .seconds(1)
    }
}
