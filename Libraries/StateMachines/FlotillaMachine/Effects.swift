import FlotillaWire
import NIOCore

/// The side effects that a state machine requests, such as timers and messages.
///
/// Most effects are executed only by the leader, in the order in which they were requested, after the replies to the
/// same batch of commands have been sent. A leader executes an effect at most once. The effect is lost if the leader
/// fails first, or if its node has restarted and may have applied the entry before the restart. Only `releaseCursor`
/// and `checkpoint` are repeated after a restart.
///
/// A node drops an effect that is invalid or exceeds a limit, and logs an error. `TestCluster` throws in that case.
public struct Effects: Sendable {
    /// The effects that have been requested so far, in order.
    public private(set) var list: [Effect] = []

    /// Whether the state machine has called `withholdReply()` for the current command.
    @usableFromInline var isReplyWithheld = false
    /// Replies from `reply(to:_:)` that have not been stored in their clients' sessions yet.
    @usableFromInline var lateReplies: [(index: LogIndex, reply: ByteBuffer)] = []
    /// The leader's `DecodedCommands` while a batch is applied. The cache travels here, because the signature of
    /// `applyRun` is public.
    @usableFromInline var decodedCommands: (any AnyObject & Sendable)?
    /// Receives the index of each entry before the entry is applied.
    @usableFromInline package var progress: (any ApplyObserver)?

    /// The commands that were skipped because they could not be decoded.
    package private(set) var skipped: [(index: LogIndex, reason: WireError)] = []
    /// The pending reply of an `Aux` value that must first read commands from the log. Set by `reply(fromLog:_:)`.
    package private(set) var replyFromLog: PendingRead?

    /// Creates an empty list of effects.
    public init() {}

    /// Defers the reply to the current command. The result of `apply` is discarded, and the client waits until the
    /// state machine calls `reply(to:_:)`. Call this method only in `apply`.
    ///
    /// Store the command's index in the state, because `reply(to:_:)` needs the index. If the leader changes in the
    /// meantime, a client with a session still receives the reply, and a client without a session receives the error
    /// `outcomeUnknown`.
    public mutating func withholdReply() { isReplyWithheld = true }

    /// Sends the reply that `withholdReply()` deferred for an earlier command. Call this method once for each such
    /// command, and only while a command or an event is being applied.
    ///
    /// - Parameter index: The log index of the earlier command.
    public mutating func reply(to index: LogIndex, _ reply: some WireCodable) {
        let bytes = encoded(reply)
        lateReplies.append((index, bytes))
        list.append(.reply(index, bytes))
    }

    /// Replies to an `AuxEvent.call` with a value that is computed from commands in this member's log, in memory or on
    /// disk. Call this method only in `handle(_:aux:at:effects:)`, and return `nil` from that method.
    ///
    /// - Parameters:
    ///   - indexes: The log indexes of the commands. Entries above `AuxContext.index` may not be committed yet.
    ///   - reply: Builds the state machine's `AuxReply` on the node's event loop. A command that is not in the log is
    ///     `nil`.
    public mutating func reply<Reply: WireCodable>(
        fromLog indexes: [LogIndex], _ reply: @escaping @Sendable (ReadEntries) -> Reply
    ) {
        replyFromLog = PendingRead(indexes: indexes) { entries, buffer in
            reply(entries).encode(into: &buffer)
            return true
        }
    }

    @usableFromInline
    mutating func noteSkipped(_ index: LogIndex, _ reason: WireError) { skipped.append((index, reason)) }

    /// Resets `isReplyWithheld`.
    ///
    /// - Returns: the previous value.
    @usableFromInline
    mutating func resetReplyWithheld() -> Bool {
        defer { isReplyWithheld = false }
        return isReplyWithheld
    }

    /// Appends a command to the Raft log on behalf of the state machine, after all commands that the leader has already
    /// received. If the command exceeds the node's size limit, the node drops the command and logs an error.
    ///
    /// - Parameter reply: The recipient of the reply. By default, the reply is discarded.
    public mutating func append(_ command: some WireCodable, reply: Effect.AppendReply = .none) {
        list.append(.append(encoded(command), reply))
    }

    /// Appends a command as `append` does, but also works from `handle(_:aux:at:effects:)` on a member that is not the
    /// leader. Such a member forwards the command to the leader at most once, or drops the command if `reply` names a
    /// recipient.
    public mutating func tryAppend(_ command: some WireCodable, reply: Effect.AppendReply = .none) {
        list.append(.tryAppend(encoded(command), reply))
    }

    /// Sends a message to a client session. The message is lost if the client is unreachable. If the leader changes,
    /// the message may be lost, or sent by both leaders. The encoded message can have at most 16 MiB.
    ///
    /// - Parameters:
    ///   - mark: The flags that the client receives with the message.
    ///   - isLocal: Whether the voter on the client's own node sends the message instead of the leader, if that node
    ///     has a voter.
    public mutating func send(
        _ message: some WireCodable, to session: SessionID, mark: MessageMark = [], isLocal: Bool = false
    ) {
        list.append(
            .send(Effect.Message(session: session, bytes: encoded(message), mark: mark, isLocal: isLocal)))
    }

    /// Calls a handler that is registered on the leader's node. The calls of one handler run sequentially, and do not
    /// block the node's members. The node logs any error that the handler throws.
    public mutating func call(_ handler: String, _ argument: some WireCodable) {
        list.append(.call(handler, argument: encoded(argument)))
    }

    /// Calls a handler on `node`. The member on that node makes the call, whether or not it is the leader.
    ///
    /// If the member is down, it calls the handler when it applies this entry later. Does nothing if the cluster has no
    /// member on the node at this entry.
    public mutating func call(_ handler: String, _ argument: some WireCodable, on node: NodeName) {
        let argument = encoded(argument)
        readLog([], on: node) { _, effects in effects.add(.call(handler, argument: argument)) }
    }

    /// Monitors a session, so that the state machine receives `MachineEvent.down` when the session is closed or
    /// expires. A leader change discards all monitors, so set them again in `entered(_:effects:)`.
    public mutating func monitor(_ session: SessionID) { list.append(.monitor(.session(session))) }

    /// Monitors a node, so that the state machine receives `MachineEvent.nodeUp` or `nodeDown` immediately and after
    /// every change. A leader change discards all monitors, so set them again in `entered(_:effects:)`.
    public mutating func monitor(_ node: NodeName) { list.append(.monitor(.node(node))) }

    /// Stops monitoring a session.
    public mutating func demonitor(_ session: SessionID) { list.append(.demonitor(.session(session))) }

    /// Stops monitoring a node.
    public mutating func demonitor(_ node: NodeName) { list.append(.demonitor(.node(node))) }

    /// Monitors a session, so that a member's `Aux` value receives `AuxEvent.down` when the session is closed or
    /// expires. The monitor works in any role, and lasts until the member restarts.
    ///
    /// A call in `apply` sets the monitor on all members. A call in `handle(_:aux:at:effects:)` sets the monitor only
    /// on the calling member.
    public mutating func monitorForAux(_ session: SessionID) { list.append(.monitorForAux(.session(session))) }

    /// Monitors a node, so that a member's `Aux` value receives `AuxEvent.nodeUp` or `nodeDown` immediately and after
    /// every change. The monitor has the same scope and lifetime as an `Aux` monitor for a session.
    public mutating func monitorForAux(_ node: NodeName) { list.append(.monitorForAux(.node(node))) }

    /// Stops monitoring a session for `Aux` values.
    public mutating func demonitorForAux(_ session: SessionID) { list.append(.demonitorForAux(.session(session))) }

    /// Stops monitoring a node for `Aux` values.
    public mutating func demonitorForAux(_ node: NodeName) { list.append(.demonitorForAux(.node(node))) }

    /// Sets a one-shot timer, which the state machine receives as `MachineEvent.timeout`. Replaces any timer with the
    /// same name.
    ///
    /// If the replaced timer has already fired, its event is still delivered, so the state machine must be able to
    /// recognise an early timeout from its state. A leader change discards all timers, so set them again in
    /// `entered(_:effects:)`.
    ///
    /// - Parameter name: The name of the timer, of at most 255 bytes.
    public mutating func setTimer(_ name: String, after duration: Duration) {
        list.append(.timer(name, .after(duration)))
    }

    /// Sets a timer that fires when the log's time (`ApplyContext.time`) reaches `time`. In all other respects, the
    /// timer behaves as described for `setTimer(_:after:)`.
    public mutating func setTimer(_ name: String, at time: LeaderTime) { list.append(.timer(name, .at(time))) }

    /// Cancels the timer with the given name, if it exists. If the timer has already fired, its event is still
    /// delivered.
    public mutating func cancelTimer(_ name: String) { list.append(.timer(name, .never)) }

    /// Reads commands from the log, in memory or on disk, and passes them to `then`, which can request further effects.
    ///
    /// A member's reads finish in the order in which they began, except that a read which must wait for the repair of
    /// an entry lets later reads pass.
    ///
    /// - Parameters:
    ///   - node: The node whose member reads the commands. The default is the leader's node.
    ///   - then: Runs on the node's event loop, unless the event loop stops first. The member that read the commands
    ///     executes the closure's effects even if it is not the leader: the member sends messages, calls handlers on
    ///     its own node, and forwards appended commands to the leader. Replies, timers and monitors work only on the
    ///     leader.
    public mutating func readLog(
        _ indexes: [LogIndex], on node: NodeName? = nil,
        then: @escaping @Sendable (ReadEntries, inout Effects) -> Void
    ) {
        list.append(.readLog(Effect.LogReading(indexes: indexes, node: node, then: then)))
    }

    /// Declares that the state no longer needs the log up to and including `index`, except for the entries that its
    /// snapshot lists as live. Every member may then take a snapshot and compact its log earlier than usual.
    ///
    /// - Parameter index: A log index that is not above the index of the current entry.
    public mutating func releaseCursor(at index: LogIndex) { list.append(.releaseCursor(index)) }

    /// Suggests that every member take a checkpoint, which is a snapshot that does not compact the log yet. A member
    /// takes the checkpoint if it has applied at least `KernelConfiguration.checkpointInterval` entries since the
    /// previous checkpoint.
    ///
    /// - Parameter index: A log index that is not above the index of the current entry.
    public mutating func checkpoint(at index: LogIndex) { list.append(.checkpoint(index)) }

    /// Sends a command to the `Aux` value of every member, as `AuxEvent.cast`.
    public mutating func tellAux(_ command: some WireCodable) { list.append(.aux(encoded(command))) }

    /// Does nothing, because Swift has no garbage collector. The method exists for state machines that are ported from
    /// Ra, the Erlang Raft library.
    public mutating func collectGarbage() {}

    /// Adds an effect.
    public mutating func add(_ effect: Effect) { list.append(effect) }

    private func encoded(_ value: some WireCodable) -> ByteBuffer {
        var buffer = ByteBuffer()
        value.encode(into: &buffer)
        return buffer
    }
}
