/// Checks the events of lock holders: no two holders of a lock work at the same time, and fencing tokens increase.
///
/// A suspended holder can't stop in time, so its work may overlap with the next holder's. It must then be notified that
/// it has lost the lock.
struct SoakLockChecker {
    struct Grant: Hashable, CustomStringConvertible {
        let lock: String
        let token: UInt64
        let process: String

        var description: String { "\(process) with token \(token)" }
    }

    /// The grants whose holders are currently working, each with whether the holder has been suspended during the work.
    private var working: [Grant: Bool] = [:]
    /// The grants that have overlapped with a later grant, and whose holders have not reported the loss yet.
    private(set) var overtaken: Set<Grant> = []
    /// The grant with the highest token, by lock.
    private(set) var latest: [String: Grant] = [:]
    private var suspended: Set<String> = []
    private var killed: Set<String> = []

    /// Returns the latest grant of a lock, if its holder is still working.
    func holder(of lock: String) -> Grant? { latest[lock].flatMap { working[$0] == nil ? nil : $0 } }

    mutating func check(_ event: SoakEvent) throws {
        // Ignore further events of a killed process, which it may write between the test's `killed` event and the
        // signal.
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
            // A holder may start its work after the holder of a newer token only if its process was suspended between
            // receiving the lock and starting the work.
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
