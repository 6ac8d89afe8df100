import FlotillaMachine
import FlotillaWire

/// Leases and expiring keys. Both use the *lease clock*, a counter that a timer increments once per second, so a jump
/// of the wall clock cannot cause an early expiry.
extension Tree {
    struct Leases {
        struct Entry: SharedTreeElement {
            let key: Int64
            let seconds: Int64
            /// The tick of the lease clock (`Leases.clock`) at which the lease expires, unless a leader change extends
            /// the lease. See `end(of:)`.
            var deadline: Int64
        }

        private struct Deadline: SharedTreeElement, Comparable {
            let time: Int64
            let lease: Int64

            var key: Deadline { self }
            static func < (left: Self, right: Self) -> Bool { (left.time, left.lease) < (right.time, right.lease) }
        }

        private(set) var entries = SharedTree<Entry>()
        private var deadlines = SharedTree<Deadline>()
        /// The lease clock, which counts how often the once-per-second lease timer has fired.
        var clock: Int64 = 0
        /// The Raft term in which the once-per-second lease timer last fired.
        var term = Term.zero
        /// The value of `clock` when `term` began, which is the time from which a new leader restarts all leases.
        var termStart: Int64 = 0
        var isTimerSet = false

        var count: Int { entries.count }

        static func setTimer(_ effects: inout Effects) { effects.setTimer("leases", after: .seconds(1)) }

        mutating func advanceClock(in term: Term) {
            if term != self.term { (self.term, termStart) = (term, clock) }
            clock += 1
            isTimerSet = false
        }

        /// Returns the clock value at which at least `seconds` will have elapsed. Adds one tick, because the next tick
        /// may occur immediately.
        func deadline(in seconds: Int64) -> Int64 { clock + seconds + 1 }

        /// Returns the effective deadline of a lease. A new leader restarts the full duration of every lease, because
        /// clients could not renew leases during the election.
        func end(of entry: Entry) -> Int64 { max(entry.deadline, termStart + entry.seconds + 1) }

        /// The lease with the earliest stored deadline, if that deadline has been reached.
        var firstDue: Entry? { deadlines.first.flatMap { $0.time <= clock ? entries[$0.lease] : nil } }

        func check(_ lease: Lease) throws(Refusal) {
            if entries[lease.id] == nil { throw Refusal(.leaseNotFound, "lease \(lease.id) is unknown or has ended") }
        }

        mutating func put(_ entry: Entry) {
            remove(entry.key)
            entries.put(entry)
            deadlines.put(Deadline(time: entry.deadline, lease: entry.key))
        }

        mutating func remove(_ id: Int64) {
            guard let entry = entries[id] else { return }
            entries.remove(id)
            deadlines.remove(Deadline(time: entry.deadline, lease: id))
        }

        mutating func start(_ lease: Lease, seconds: Int64) -> LeaseState {
            put(Entry(key: lease.id, seconds: seconds, deadline: deadline(in: seconds)))
            return LeaseState(lease: lease, seconds: seconds, secondsLeft: seconds)
        }

        mutating func renew(_ lease: Lease) -> LeaseState? {
            entries[lease.id].map { start(lease, seconds: $0.seconds) }
        }

        func list(from first: Lease, limit: Int) -> [LeaseState] {
            var list: [LeaseState] = []
            entries.visit(from: first.id) { entry in
                guard list.count < limit else { return false }
                let left = max(0, end(of: entry) - clock - 1)
                list.append(LeaseState(lease: Lease(id: entry.key), seconds: entry.seconds, secondsLeft: left))
                return true
            }
            return list
        }
    }

    mutating func grant(_ lease: Lease, seconds: Int64) throws(Refusal) -> LeaseState {
        try Limits.check(seconds, "seconds for a lease", atMost: Limits.leaseSeconds, "leaseSeconds")
        guard lease.id != 0 else { throw Refusal(.invalid, "a lease can't have the ID 0") }
        guard leases.entries[lease.id] == nil else { throw Refusal(.leaseExists, "lease \(lease.id) exists already") }
        try checkCapacity()
        return leases.start(lease, seconds: max(2, seconds))
    }

    mutating func revoke(_ lease: Lease) throws(Refusal) {
        try leases.check(lease)
        end(lease: lease.id)
    }

    /// Removes a lease, deletes its keys in one revision, and returns the number of deleted keys.
    @discardableResult
    private mutating func end(lease id: Int64) -> Int {
        leases.remove(id)
        for record in dependents(of: .init(kind: .leased, holder: id)) { remove(record.key, as: .expired) }
        return finishRevision()
    }

    /// Removes a bounded number of expired leases and keys. Each lease or expiring key uses a separate revision.
    ///
    /// - Returns: Whether more expired leases or keys may remain.
    mutating func expire() -> Bool {
        var budget = TreeBudget(records: Limits.operations)
        while !budget.isSpent {
            if var entry = leases.firstDue {
                budget.records -= 5
                entry.deadline = leases.end(of: entry)
                if entry.deadline > leases.clock { leases.put(entry) } else { budget.records -= end(lease: entry.key) }
            } else if let record = records.dependents.first(from: .init(kind: .expiring))?.record,
                record.header.kind == .expiring, record.header.holder <= leases.clock
            {
                remove(record.key, as: .expired)
                budget.spend(bytes: record.keyByteCount)
                budget.records -= finishRevision()
            } else {
                return false
            }
        }
        return true
    }

    func keys(of lease: Lease, from start: Key) throws(Refusal) -> Page {
        try leases.check(lease)
        var (page, budget) = (Page(), TreeBudget.page)
        records.visit(dependentsOf: .init(kind: .leased, holder: lease.id, key: start)) { record in
            if budget.isSpent { page.next = record.key } else { page.items.append(record.item(withValue: false)) }
            budget.spend(bytes: record.keyByteCount)
            return page.next == nil
        }
        page.count = page.items.count
        return page
    }
}
