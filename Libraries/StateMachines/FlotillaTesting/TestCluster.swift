import FlotillaKernel
import FlotillaMachine
import FlotillaSimulation
import FlotillaWire
import NIOCore

/// A cluster in one process, for unit tests of a state machine. It needs no ports, files, threads or sleeps.
///
/// ```swift
/// let cluster = try TestCluster(of: Bank.self)
/// #expect(try cluster.process(.deposit(5)) == 5)
/// cluster.stop(try cluster.leader)
/// #expect(try cluster.query(.balance) == 5)
/// ```
///
/// The members run the code of real nodes in Flotilla's own simulator. Time is virtual: it passes only during calls, as
/// much as each call needs, and with `advance(by:)`, which lets timers fire. The same seed gives the same run.
///
/// The cluster compares the replies and states of its members. If they differ, this call or the next throws `internalError`,
/// whose message names the command and the field.
///
/// The members have the default size limits of a real node. If a member drops an invalid effect or fails to take a snapshot,
/// the current or next call throws `internalError`. The command that caused the error has still been applied.
///
/// A test cluster is not thread-safe, so use it only in the test that created it.
public final class TestCluster<Machine: StateMachine> {
    /// The result of a command.
    public struct Result {
        /// The reply of the state machine.
        public var reply: Machine.Reply
        /// The index of the command in the log.
        public var index: LogIndex
        /// The member that answered.
        public var leader: Int
    }

    /// The simulated nodes and client, which this cluster shares with the `TestCluster` that `upgrade` returns.
    let stage: TestStage
    private var world: World { stage.world }
    private var caller: TestCaller { stage.caller }

    /// Whether the cluster compares the replies and states of its members; `true` by default.
    public var comparesMembers: Bool {
        get { stage.determinism.isEnabled }
        set { stage.determinism.isEnabled = newValue }
    }

    init(_ stage: TestStage) { self.stage = stage }

    /// Starts a cluster, and returns once it has a leader.
    ///
    /// - Parameters:
    ///   - members: the number of members, 1 to 7. They are numbered from 1.
    ///   - settings: the encoded configuration of the state machine.
    ///   - seed: for all random choices, such as the first leader and the delays of messages.
    ///   - strict: whether a call throws `internalError` if a property of the state does not survive a snapshot.
    ///     Otherwise the cluster prints a warning, and only snapshots fail, as on a real node.
    /// - Throws: `FlotillaError` with `invalidArgument` if `members` is out of range, if the state machine rejects its
    ///   configuration, or if a `CodableMachine` declares a property such as `versions` or `deadlines` with the wrong type.
    public init(
        of machine: Machine.Type = Machine.self, members: Int = 3, settings: ByteBuffer = ByteBuffer(),
        seed: UInt64 = 1,
        strict: Bool = true
    ) throws(FlotillaError) {
        guard (1...7).contains(members) else {
            throw FlotillaError(.invalidArgument, "\(members) members, a test cluster has 1 to 7")
        }
        var registry = MachineRegistry()
        registry.register(machine, as: TestCaller.machineName)
        // Create the state machine once, to report an invalid configuration before the simulation starts.
        let configuration = MachineConfiguration(cluster: TestCaller.clusterName, settings: settings)
        _ = try registry.makeMachine(named: TestCaller.machineName, configuration: configuration)
        var options = WorldOptions()
        options.nodes = members
        options.clusters = [
            WorldOptions.Cluster(
                name: TestCaller.clusterName.description, machine: TestCaller.machineName, members: Array(0..<members))
        ]
        options.clients = 0
        options.acceptsLargeCommands = true
        options.sessions = WorldOptions.Sessions(leaseMilliseconds: 10_000, retryNanoseconds: 1...1)
        stage = TestStage(
            World(Plan(seed: seed, options: options), machines: registry, settings: settings), configuration)
        for member in self.members { install(machine, on: member) }
        world.begin()
        guard world.awaitStart() else { throw caller.failure("start") }
        try stage.rules.throwIfBroken()
        stage.determinism.storage.isStrict = strict
    }

    // MARK: Commands and queries

    /// Applies a command on the cluster, and returns the reply.
    ///
    /// - Parameter session: a session that the command belongs to.
    /// - Throws: `FlotillaError` if there is no majority, the state machine has failed, or the session has ended.
    @discardableResult
    public func process(
        _ command: Machine.Command, in session: SessionID? = nil
    ) throws(FlotillaError) -> Machine.Reply {
        try result(of: command, in: session).reply
    }

    /// Applies a command as `process` does, and returns the reply with its log index and the member that answered.
    public func result(
        of command: Machine.Command, in session: SessionID? = nil
    ) throws(FlotillaError) -> Result {
        var body = ByteBuffer()
        CommandPrefix(session: session.map { place(in: $0) }).encode(into: &body)
        command.encode(into: &body)
        let answer = try caller.process(body)
        return Result(
            reply: try read(answer.bytes), index: answer.index, leader: answer.member)
    }

    /// Assigns the session's next serial number to a command. Commands are sent one at a time, so that number is also
    /// the session's lowest unacknowledged serial number.
    private func place(in session: SessionID) -> CommandPrefix.Session {
        let serial = (stage.serials[session] ?? 0) + 1
        stage.serials[session] = serial
        return CommandPrefix.Session(id: session.rawValue, serial: serial, lowestOpenSerial: serial)
    }

    /// Sends a query to the state machine, and returns the answer.
    ///
    /// - Parameters:
    ///   - consistency: how fresh the answer must be; linearizable by default.
    ///   - member: the member that answers a local query; `nil` for the leader.
    public func query(
        _ query: Machine.Query, consistency: QueryConsistency = .consistent, of member: Int? = nil
    ) throws(FlotillaError) -> Machine.Answer {
        var bytes = ByteBuffer()
        query.encode(into: &bytes)
        return try read(try caller.query(bytes, consistency, member).bytes)
    }

    private func read<Value: WireCodable>(_ bytes: ByteBuffer) throws(FlotillaError) -> Value {
        try stage.determinism.throwIfMistaken()
        do { return try Value(wholePiece: bytes) } catch {
            throw FlotillaError(.malformed, "the state machine's output can't be read as \(Value.self): \(error)")
        }
    }

    // MARK: Sessions, messages, handlers

    /// Opens a client session, which stays open until you call `endSession`.
    public func openSession() throws(FlotillaError) -> SessionID { try caller.openSession() }

    /// Closes a session, as a client does when it shuts down.
    public func endSession(_ session: SessionID) throws(FlotillaError) { try caller.endSession(session) }

    /// Returns the messages that the state machine has sent to a session since the last call.
    public func takeMessages(to session: SessionID) throws(FlotillaError) -> [Machine.Message] {
        var messages: [Machine.Message] = []
        for event in try caller.drainEvents(of: session) {
            if case .message(let bytes, _) = event { messages.append(try read(bytes)) }
        }
        return messages
    }

    /// Returns the handler calls that the state machine has requested since the last call of this method.
    public func takeHandlerCalls() -> [HandlerCall] { world.drainHandlerCalls() }

    // MARK: Time

    /// Advances virtual time by `duration`, so that timers fire and partitioned leaders step down.
    public func advance(by duration: Duration) throws(FlotillaError) {
        let (seconds, attoseconds) = duration.components
        let nanoseconds = UInt64(max(0, seconds)) * 1_000_000_000 + UInt64(max(0, attoseconds) / 1_000_000_000)
        try caller.advance(nanoseconds)
        try stage.determinism.throwIfMistaken()
    }

    // MARK: Members

    /// The numbers of all members.
    public var members: ClosedRange<Int> { 1...world.computers.count }

    /// The member number of the leader. Waits for an election if there is no leader.
    ///
    /// - Throws: `FlotillaError` with `noLeader` if no leader is elected within 20 seconds of virtual time.
    public var leader: Int { get throws(FlotillaError) { try caller.leader() } }

    /// Transfers leadership to a member, and returns once that member is the leader.
    public func transferLeadership(to member: Int) throws(FlotillaError) { try caller.transferLeadership(to: member) }

    /// Stops a member immediately, as SIGKILL would. The member's data stays on its simulated disk.
    public func stop(_ member: Int) { world.computers[member - 1].kill("the test stops it") }

    /// Starts a stopped member again, with the data on its disk.
    public func start(_ member: Int) { world.computers[member - 1].start() }

    /// Installs different state machine code on a member, which uses the code after its next restart.
    ///
    /// If the code has a declaration of the wrong type, the next throwing call reports `invalidArgument`.
    public func install<Other: StateMachine>(_ machine: Other.Type, on member: Int) {
        stage.install(MachineCode(machine, stage.configuration), on: member)
    }

    /// Partitions a member from all other members. The member keeps running, and clients still reach it.
    public func isolate(_ member: Int) {
        for other in members where other != member {
            for (from, to) in [(member - 1, other - 1), (other - 1, member - 1)] where !world.network.isCut(from, to) {
                world.network.block(from: from, to: to)
            }
        }
    }

    /// Connects all members with each other again.
    public func heal() {
        for from in 0..<world.computers.count {
            for to in 0..<world.computers.count where world.network.isCut(from, to) {
                world.network.unblock(from: from, to: to)
            }
        }
    }
}
