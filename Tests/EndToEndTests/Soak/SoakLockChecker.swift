/// Checks the events of lock holders: no two work at once, and tokens rise.
///
/// A suspended holder can't stop in time. It may work beside the next one, but it must be told that it has lost the lock.
struct SoakLockChecker {
    struct Grant: Hashable, CustomStringConvertible {
        let lock: String
        let token: UInt64
        let process: String

        var description: String { "\(process) with token \(token)" }
    }

    /// The grants whose work runs, and whether their process was suspended meanwhile.
    private var working: [Grant: Bool] = [:]
    /// The grants that have overlapped with a later one, and whose loss is not reported yet.
    private(set) var overtaken: Set<Grant> = []
    /// The grant with the highest token, by lock.
    private(set) var latest: [String: Grant] = [:]
    private var suspended: Set<String> = []
    private var killed: Set<String> = []

    /// The latest grant of a lock, if its work runs.
    func holder(of lock: String) -> Grant? { latest[lock].flatMap { working[$0] == nil ? nil : $0 } }

    mutating func check(_ event: SoakEvent) throws {
        // Some lines come between the test's note and the signal.
        guard !killed.contains(event.process) else { return }
        let grant = Grant(lock: event.subject, token: event.number, process: event.process)
        switch event.kind {
        case .begins: try begin(grant)
        case .ends: working[grant] = nil
        case .lost: overtaken.remove(grant)
        case .returned where overtaken.contains(grant):
            throw failure("`withLock` has returned to \(grant), although another had the lock meanwhile", grant)
        case .suspended:
            suspended.insert(event.process)
            for own in working.keys where own.process == event.process { working[own] = true }
        case .recovered: suspended.remove(event.process)
        case .killed:
            killed.insert(event.process)
            working = working.filter { $0.key.process != event.process }
            overtaken = overtaken.filter { $0.process != event.process }
        default: break
        }
    }

    private mutating func begin(_ grant: Grant) throws {
        let isSuspended = suspended.contains(grant.process)
        defer { working[grant] = isSuspended }
        if let last = latest[grant.lock], grant.token <= last.token {
            // A process may be suspended between its grant and its work.
            guard isSuspended, grant.token < last.token else { throw failure("\(grant) begins after \(last)", grant) }
            overtaken.insert(grant)
            return
        }
        latest[grant.lock] = grant
        for (other, wasSuspended) in working where other.lock == grant.lock {
            guard wasSuspended else { throw failure("\(grant) begins while \(other) still works", other) }
            overtaken.insert(other)
        }
    }

    private func failure(_ text: String, _ grant: Grant) -> SoakFailure {
        SoakFailure("lock \(grant.lock): \(text)", about: "\(grant.lock) \(grant.token)")
    }
}
