import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// A message in flight, with the entries that the caller of `RaftServer` attaches.
struct Envelope {
    var from: Int
    var to: Int
    var message: ConsensusMessage
    var entries: [SimulatedEntry] = []
}

/// A simulated cluster that runs on one thread. The test controls the network, the disks and the clock.
///
/// Members are numbered from 1, as in the figures of the Raft paper. Nothing happens automatically: messages wait in
/// `network` until they are delivered, and writes to a disk in `heldDisks` wait until `sync` is called. All invariants
/// of the member and of the cluster are checked after every step.
final class Fleet {
    var servers: [Int: RaftServer] = [:]
    var logs: [Int: SimulatedLog] = [:]
    /// Messages that were sent and not delivered, oldest first.
    var network: [Envelope] = []
    /// Every message that was ever sent, in order.
    var sent: [Envelope] = []
    /// For each member, the notification actions that it has produced, such as `roleChanged` and `readReady`, in order.
    var notes: [Int: [Action]] = [:]
    /// The members whose writes become durable only when the test calls `sync`.
    var heldDisks: Set<Int> = []
    /// The pairs of members that are partitioned from each other, with the lower number first.
    var cuts: Set<[Int]> = []
    /// Returns whether a message is dropped instead of being delivered.
    var loses: (Envelope) -> Bool = { _ in false }
    var now = Instant(nanoseconds: 1_000_000_000)
    var checker = SafetyChecker()
    var settings: RaftSettings
    let members: [Int]
    private var entryID = 0
    private var seed: UInt64

    /// Creates a cluster of `count` members, all running and connected.
    ///
    /// - Parameters:
    ///   - logs: The terms of the entries in each member's log. Members that are not listed have empty logs.
    ///   - terms: The current term of each member, if it is later than the term of the member's last entry.
    ///   - nonVoters: The members that are learners.
    ///   - spare: The number of additional replicas that are not in the initial configuration and can be added later.
    init(
        _ count: Int, logs: [Int: String] = [:], terms: [Int: Term] = [:], nonVoters: Set<Int> = [], spare: Int = 0,
        settings: RaftSettings = RaftSettings(), seed: UInt64 = 1
    ) {
        self.settings = settings
        self.seed = seed
        members = Array(1...count + spare)
        let configuration = Fleet.configuration(Array(1...count), nonVoters: nonVoters)
        for number in members {
            var log = SimulatedLog(initialConfiguration: configuration)
            // Derive each entry's ID from its term and index, so that matching entries are identical on all members.
            log.entries = Fleet.terms(logs[number] ?? "").enumerated().map { offset, term in
                SimulatedEntry(term: term, id: -Int(term.rawValue) * 1_000 - offset)
            }
            log.diskEntries = log.entries
            log.diskHardState = HardState(term: terms[number] ?? log.entries.last?.term ?? .zero, vote: nil)
            self.logs[number] = log
        }
        for number in members { start(number) }
        for number in members { connect(number) }
    }

    static func uid(_ number: Int) -> ServerUID { ServerUID(high: 0, low: UInt64(number)) }

    static func terms(_ text: String) -> [Term] {
        text.split(separator: " ").compactMap { UInt64($0).map { Term($0) } }
    }

    static func configuration(_ members: [Int], nonVoters: Set<Int> = []) -> ClusterConfiguration {
        ClusterConfiguration(members: members.map { member($0, nonVoters.contains($0) ? .nonVoter : .voter) })
    }

    static func member(_ number: Int, _ role: MemberRole = .voter) -> Member {
        guard let id = try? ServerID("c@n\(number)") else { preconditionFailure("c@n\(number) is a name") }
        return Member(
            id: id, uid: uid(number), nodeID: NodeID(high: 1, low: UInt64(number)),
            address: NodeAddress(host: "n\(number)", port: 1), role: role)
    }

    subscript(number: Int) -> RaftServer {
        guard let server = servers[number] else { preconditionFailure("server \(number) is down") }
        return server
    }

    func log(of number: Int) -> String { logs[number]?.entries.text ?? "" }

    /// The members that consider themselves leader, in any term.
    var leaders: [Int] { members.filter { servers[$0]?.role == .leader } }

    // MARK: Members

    func start(_ number: Int) {
        guard let log = logs[number] else { return }
        seed &+= 1
        servers[number] = RaftServer(
            uid: Fleet.uid(number), settings: settings, recovered: log.recovered,
            seed: seed &* 0x9E37_79B9 &+ UInt64(number), now: now)
    }

    /// Passes an event to a member and performs the resulting actions. The member's writes become durable unless it is
    /// in `heldDisks`.
    func step(_ number: Int, _ event: Event, entries: [SimulatedEntry] = []) {
        guard servers[number] != nil else { return }
        var actions = Actions()
        servers[number]?.step(event, now: now, actions: &actions)
        carryOut(actions, at: number, entries: entries)
        if !heldDisks.contains(number) { sync(number) }
    }

    func resign(_ number: Int) {
        var actions = Actions()
        servers[number]?.resign(now: now, actions: &actions)
        carryOut(actions, at: number, entries: [])
    }

    /// Calls `flush` on a member, and performs the resulting actions.
    func flush(_ number: Int) {
        guard let log = logs[number], servers[number] != nil else { return }
        var actions = Actions()
        servers[number]?.flush(log: log, now: now, actions: &actions)
        carryOut(actions, at: number, entries: [])
    }

    /// Appends commands on a leader. Returns the first index, or `nil` if the member rejects the proposal.
    @discardableResult
    func propose(_ count: Int = 1, at number: Int) -> LogIndex? {
        guard case .success(let first)? = servers[number]?.propose(count: count) else { return nil }
        append(count, at: number)
        if !heldDisks.contains(number) { sync(number) }
        flush(number)
        return first
    }

    /// Appends the entry that deletes the cluster on a leader. Returns its index, or `nil` if the member rejects the
    /// proposal.
    @discardableResult
    func end(at number: Int) -> LogIndex? {
        guard case .success(let index)? = servers[number]?.proposeEnd() else { return nil }
        append(1, at: number, isEnd: true)
        if !heldDisks.contains(number) { sync(number) }
        flush(number)
        return index
    }

    func refusal(at number: Int) -> ProposalRefusal? {
        if case .failure(let refusal)? = servers[number]?.propose(count: 1) { refusal } else { nil }
    }

    func changeConfiguration(at number: Int, to configuration: ClusterConfiguration) {
        var actions = Actions()
        servers[number]?.appendConfiguration(configuration, now: now, actions: &actions)
        carryOut(actions, at: number, entries: [])
        if !heldDisks.contains(number) { sync(number) }
        flush(number)
    }

    /// Requests a membership change on a member. Returns the reason if the change was rejected, and otherwise `nil`.
    @discardableResult
    func change(_ change: MembershipChange, at number: Int) -> MembershipRefusal? {
        var actions = Actions()
        let result = servers[number]?.changeMembership(change, now: now, actions: &actions)
        carryOut(actions, at: number, entries: [])
        if !heldDisks.contains(number) { sync(number) }
        flush(number)
        if case .failure(let refusal)? = result { return refusal }
        return nil
    }

    /// Makes a member the only member of the cluster, as an operator does after the other members have failed
    /// permanently.
    func shrink(to number: Int) -> MembershipRefusal? {
        var actions = Actions()
        let result = servers[number]?.shrink(to: Fleet.member(number), now: now, actions: &actions)
        carryOut(actions, at: number, entries: [])
        if !heldDisks.contains(number) { sync(number) }
        if case .failure(let refusal)? = result { return refusal }
        return nil
    }

    /// Approves the election of a member that has won its pre-vote and is waiting for `passGate`.
    func passGate(at number: Int, electorate: [ServerUID]?) {
        var actions = Actions()
        servers[number]?.passGate(electorate: electorate, now: now, actions: &actions)
        carryOut(actions, at: number, entries: [])
        if !heldDisks.contains(number) { sync(number) }
        flush(number)
    }

    private func append(
        _ count: Int, at number: Int, configuration: ClusterConfiguration? = nil, isEnd: Bool = false
    ) {
        guard let server = servers[number] else { return }
        let new = (0..<count).map { _ in
            entryID += 1
            return SimulatedEntry(term: server.term, id: entryID, configuration: configuration, isEnd: isEnd)
        }
        logs[number]?.append(new, epoch: server.logEpoch)
    }

    private func carryOut(_ actions: Actions, at number: Int, entries: [SimulatedEntry]) {
        var wanted: (index: LogIndex, term: Term)?
        var isFetched = false
        for action in actions.list {
            switch action {
            case .send(let message, to: let target): send(message, from: number, to: Int(target.low))
            case .persistHardState(let state): logs[number]?.pending.append(.hardState(state))
            case .truncate(from: let index, epoch: let epoch):
                logs[number]?.truncate(from: index)
                #expect(epoch == servers[number]?.logEpoch)
            case .accept(skip: let skip):
                logs[number]?.append(Array(entries.dropFirst(skip)), epoch: self[number].logEpoch)
            case .appendNoop: append(1, at: number)
            case .appendConfiguration(index: _, let configuration): append(1, at: number, configuration: configuration)
            case .contradicted(index: let index):
                Issue.record("server \(number) was sent an entry at \(index) that contradicts a committed one")
            case .sendSnapshot(to: let target): offerSnapshot(to: Int(target.low), from: number)
            case .fetchEntries(from: let index):
                logs[number]?.fetched = index
                isFetched = true
            case .wantSnapshot(index: let index, term: let term, from: _): wanted = (index, term)
            case .resetLog(after: let index, epoch: let epoch):
                logs[number]?.reset()
                #expect(epoch == servers[number]?.logEpoch && index == logs[number]?.base)
            case .readReady, .readAborted, .roleChanged, .leaderChanged, .transferEnded:
                notes[number, default: []].append(action)
                checker.note(action, at: number)
            }
        }
        check(number)
        if isFetched {
            step(number, .entriesFetched)
            flush(number)
        }
        if let wanted { install(through: wanted.index, term: wanted.term, at: number) }
    }

    private func offerSnapshot(to target: Int, from number: Int) {
        guard let server = servers[number] else { return }
        let offer = InstallSnapshot(
            term: server.term, index: server.logTerms.baseIndex, indexTerm: server.logTerms.baseTerm)
        send(.installSnapshot(offer), from: number, to: target)
    }

    /// Installs the snapshot that a member has requested, complete and durable in a single step. The transfer is not
    /// simulated, because it does not involve `RaftServer`.
    private func install(through index: LogIndex, term: Term, at number: Int) {
        let prefix = Array(checker.committed.prefix(Int(index.rawValue)))
        guard let log = logs[number], prefix.count == Int(index.rawValue), prefix.last?.term == term else {
            Issue.record("server \(number) is offered a snapshot through \(index) of what is not committed")
            return
        }
        if log.base < index { logs[number]?.snapshot = prefix }
        step(
            number, .snapshotInstalled(index: index, term: term, configuration: log.configuration(of: prefix)))
    }

    /// Takes a snapshot of a member's log through a committed `index`, by default the commit index, and compacts the
    /// log.
    func compact(_ number: Int, through index: LogIndex? = nil) {
        guard let server = servers[number], index ?? server.commitIndex <= server.commitIndex else { return }
        logs[number]?.compact(through: index ?? server.commitIndex)
        step(number, .compacted(through: index ?? server.commitIndex))
    }

    private func send(_ message: ConsensusMessage, from: Int, to: Int) {
        var envelope = Envelope(from: from, to: to, message: message)
        if case .appendEntries(let append) = message, let log = logs[from] {
            envelope.entries = log.slice(after: append.previousIndex, count: append.count)
        }
        checker.note(envelope)
        sent.append(envelope)
        network.append(envelope)
    }

    private func check(_ number: Int) {
        guard let server = servers[number], let log = logs[number] else { return }
        server.checkInvariants()
        #expect(log.entries.count == Int(server.lastIndex.rawValue))
        checker.check(number, server, logs: logs)
    }

    // MARK: Disks

    /// Makes a member's oldest `writes` pending writes durable. By default, makes all of them durable.
    func sync(_ number: Int, writes: Int = .max) {
        var left = writes
        while left > 0, logs[number]?.pending.isEmpty == false {
            left -= 1
            guard let event = logs[number]?.completeWrite(), servers[number] != nil else { continue }
            var actions = Actions()
            servers[number]?.step(event, now: now, actions: &actions)
            carryOut(actions, at: number, entries: [])
        }
    }
}
