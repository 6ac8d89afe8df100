import FlotillaMachine
import FlotillaWire

extension Queue {
    /// The messages of a queue, with a sorted list for each state.
    ///
    /// This type enforces the order of groups: a message of a group is `ready` only if it has the lowest ID of the
    /// group, apart from dead letters, and no message of the group is held or taken. Otherwise it is `blocked`.
    struct Messages: Sendable {
        private struct Numbered: SharedTreeElement {
            let key: UInt64
            let entry: Entry
        }

        /// The time of the log entry that is being applied. It stays zero before version 4, whose snapshots have no
        /// times.
        var clock = LeaderTime.zero

        private var tree = SharedTree<Numbered>()
        private(set) var ready = IDSet()
        private(set) var blocked = IDSet()
        private(set) var delayed = IDSet()
        /// The messages that are held by a consumer or taken.
        private(set) var held = IDSet()
        private(set) var dead = IDSet()
        /// The delayed and the taken messages, by the time at which they become ready.
        private(set) var deadlines = RankedSet<LeaderTime>()
        private var readyTimes = RankedSet<LeaderTime>()
        /// The messages that consumers hold, by session.
        private var holdings = RankedSet<SessionID>()
        /// The messages of each group, without dead letters.
        private var groups = RankedSet<Name>()
        /// The messages of each group that are held or taken.
        private var busyGroups = RankedSet<Name>()
        /// The total size of all bodies and attributes.
        private(set) var bytes = 0
        /// The size of the bodies and the names of groups that are part of the state.
        private(set) var stateBytes = 0
        /// The number of messages whose bodies are in the Raft log.
        private(set) var loggedCount = 0

        var count: Int { tree.count }
        var groupedCount: Int { groups.count }
        var oldest: (id: UInt64, entry: Entry)? { tree.first.map { ($0.key, $0.entry) } }
        /// The earliest time since which a message has been ready.
        var readySince: LeaderTime? { readyTimes.first?.rank }

        subscript(id: UInt64) -> Entry? { tree[id]?.entry }

        /// Calls `body` for each message with an ID of at least `id`, in ascending order, until `body` returns `false`.
        func visit(from id: UInt64, _ body: (UInt64, Entry) -> Bool) { tree.visit(from: id) { body($0.key, $0.entry) } }

        /// Returns the messages that a consumer holds, in the order of their delivery.
        func held(by session: SessionID) -> [(id: UInt64, entry: Entry)] {
            holdings.members(from: Ranked(session, 0), through: Ranked(session, .max))
                .compactMap { held in self[held.id].map { (held.id, $0) } }
                .sorted { ($0.entry.assignedAt, $0.id) < ($1.entry.assignedAt, $1.id) }
        }

        /// Returns the group's first message with an ID of at least `id`, without dead letters.
        func first(of group: Name, from id: UInt64 = 0) -> (id: UInt64, entry: Entry)? {
            guard let member = groups.first(from: Ranked(group, id)), member.rank == group else { return nil }
            return self[member.id].map { (member.id, $0) }
        }

        // MARK: Changes

        /// Adds or replaces a message. A `ready` message is stored as `blocked` if its group has to wait.
        mutating func set(_ id: UInt64, _ entry: Entry) {
            guard let group = entry.group else { return restore(id, entry) }
            if entry.state != .dead, var head = first(of: group), head.id > id, case .ready = head.entry.state {
                head.entry.state = .blocked
                restore(head.id, head.entry)
            }
            var entry = entry
            if case .ready = entry.state { entry.state = .blocked }
            restore(id, entry)
            unblock(group)
        }

        /// Adds or replaces a message with exactly the given state.
        mutating func restore(_ id: UInt64, _ entry: Entry) {
            var old: Entry?
            tree.update(id) { known in
                old = known?.entry
                return Numbered(key: id, entry: entry)
            }
            if let old { list(id, old, isListed: false) } else { measure(entry, sign: 1) }
            list(id, entry, isListed: true)
        }

        /// Removes the message `id`, whose current value is `entry`.
        mutating func remove(_ id: UInt64, _ entry: Entry) {
            tree.remove(id)
            list(id, entry, isListed: false)
            measure(entry, sign: -1)
            if let group = entry.group { unblock(group) }
        }

        private mutating func unblock(_ group: Name) {
            guard busyGroups.first(from: Ranked(group, 0))?.rank != group else { return }
            guard var head = first(of: group), head.entry.state == .blocked else { return }
            head.entry.state = .ready(since: clock)
            restore(head.id, head.entry)
        }

        private mutating func measure(_ entry: Entry, sign: Int) {
            bytes += sign * entry.body.size
            stateBytes += sign * (entry.group?.bytes.count ?? 0)
            if entry.body.location == nil { stateBytes += sign * entry.body.size } else { loggedCount += sign }
        }

        /// Adds a message to the lists of its state, or removes it from them.
        private mutating func list(_ id: UInt64, _ entry: Entry, isListed: Bool) {
            switch entry.state {
            case .ready(let time):
                ready.set(id, isMember: isListed)
                readyTimes.set(Ranked(time, id), isMember: isListed)
            case .blocked: blocked.set(id, isMember: isListed)
            case .delayed(let time):
                delayed.set(id, isMember: isListed)
                deadlines.set(Ranked(time, id), isMember: isListed)
            case .taken(let time):
                listAsHeld(id, entry.group, isListed: isListed)
                deadlines.set(Ranked(time, id), isMember: isListed)
            case .held(let session):
                listAsHeld(id, entry.group, isListed: isListed)
                holdings.set(Ranked(session, id), isMember: isListed)
            case .dead: return dead.set(id, isMember: isListed)
            }
            if let group = entry.group { groups.set(Ranked(group, id), isMember: isListed) }
        }

        private mutating func listAsHeld(_ id: UInt64, _ group: Name?, isListed: Bool) {
            held.set(id, isMember: isListed)
            if let group { busyGroups.set(Ranked(group, id), isMember: isListed) }
        }
    }
}
