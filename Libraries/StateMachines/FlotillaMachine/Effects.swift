import FlotillaWire
import NIOCore

/// The side effects that a state machine requests, such as timers and messages.
///
/// Most effects are carried out by the leader only, in the order in which they were collected, and after the replies to
/// the commands that were applied together. A leader carries out an effect once at most. The effect is lost if the
/// leader fails first, or if its node has restarted and may have applied the entry before; only `releaseCursor` and
/// `checkpoint` are repeated then.
///
/// A node drops an effect that is invalid or exceeds a limit, and logs an error. `TestCluster` throws in that case.
public struct Effects: Sendable {
    /// The effects so far, in order.
    public private(set) var list: [Effect] = []

    /// Whether the reply to the current command comes later.
    @usableFromInline var isReplyWithheld = false
    /// Late replies that are still to be stored in the sessions of their callers.
    @usableFromInline var lateReplies: [(index: LogIndex, reply: ByteBuffer)] = []

    /// The commands that were skipped because they can't be read.
    package private(set) var skipped: [(index: LogIndex, reason: WireError)] = []
    /// The reply of an `Aux` value that needs commands from the log.
    package private(set) var replyFromLog: PendingRead?

    /// No effects.
    public init() {}

    /// Withholds the reply to the current command: what `apply` returns is not sent, and the caller waits for
    /// `reply(to:_:)`. Call it only in `apply`.
    ///
    /// The state must contain the command's index. If the leader changes meanwhile, a caller with a session still gets
    /// the reply; one without gets the error `outcomeUnknown`.
    public mutating func withholdReply() { isReplyWithheld = true }

    /// Replies to a command whose reply was withheld. Call it once for each such command, and only while a command or
    /// an event is applied.
    ///
    /// - Parameter index: the index of the command.
    public mutating func reply(to index: LogIndex, _ reply: some WireCodable) {
        let bytes = encoded(reply)
        lateReplies.append((index, bytes))
        list.append(.reply(index, bytes))
    }

    /// Replies to an `AuxEvent.call` from commands in this member's log, in memory or on disk. Call it only in
    /// `handle(_:aux:at:effects:)`, and return `nil` there.
    ///
    /// - Parameters:
    ///   - indexes: those above `AuxContext.index` may not be committed yet.
    ///   - reply: makes the machine's `AuxReply`, on the node's event loop. A command that is not in the log is `nil`.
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

    /// Appends a command of the machine's own to the log, after all commands that the leader has already. It is
    /// dropped, and the node logs that, if it is longer than the node's limit for commands.
    ///
    /// - Parameter reply: The recipient of the reply. By default, the reply is discarded.
    public mutating func append(_ command: some WireCodable, reply: Effect.AppendReply = .none) {
        list.append(.append(encoded(command), reply))
    }

    /// Does the same as `append`, but also works from `handle(_:aux:at:effects:)` on a member that does not lead. Such
    /// a member forwards the command to the leader, once at most; with a `reply`, it drops the command.
    public mutating func tryAppend(_ command: some WireCodable, reply: Effect.AppendReply = .none) {
        list.append(.tryAppend(encoded(command), reply))
    }

    /// Sends a message to a client session. The message is lost if the client can't be reached. If the leader changes,
    /// it may be lost, or sent by both leaders. The encoded message can have at most 16 MiB.
    ///
    /// - Parameters:
    ///   - mark: how the client sees the message marked.
    ///   - isLocal: whether the voter on the client's own node sends the message instead of the leader, if there is
    ///     one.
    public mutating func send(
        _ message: some WireCodable, to session: SessionID, mark: MessageMark = [], isLocal: Bool = false
    ) {
        list.append(
            .send(Effect.Message(session: session, bytes: encoded(message), mark: mark, isLocal: isLocal)))
    }

    /// Calls a handler that is registered on the leader's node. A handler's calls run one after the other, apart from
    /// the servers; the node logs what a handler throws.
    public mutating func call(_ handler: String, _ argument: some WireCodable) {
        list.append(.call(handler, argument: encoded(argument)))
    }

    /// Calls a handler on a certain node, by the member there, whether that leads or not. A member that is down calls
    /// it when it applies this entry later. If the cluster has no member on the node at this entry, nothing happens.
    public mutating func call(_ handler: String, _ argument: some WireCodable, on node: NodeName) {
        let argument = encoded(argument)
        readLog([], on: node) { _, effects in effects.add(.call(handler, argument: argument)) }
    }

    /// Monitors a session: its end is reported by `MachineEvent.down`. Monitors end with their leader, so set them
    /// again in `entered(_:effects:)`.
    public mutating func monitor(_ session: SessionID) { list.append(.monitor(.session(session))) }

    /// Monitors a node: its state is reported by `MachineEvent.nodeUp` or `nodeDown`, at once and on every change. Ends
    /// with the leader, as for a session.
    public mutating func monitor(_ node: NodeName) { list.append(.monitor(.node(node))) }

    /// Stops monitoring a session.
    public mutating func demonitor(_ session: SessionID) { list.append(.demonitor(.session(session))) }

    /// Stops monitoring a node.
    public mutating func demonitor(_ node: NodeName) { list.append(.demonitor(.node(node))) }

    /// Monitors a session for a member's `Aux` value: its end is reported by `AuxEvent.down`. The member reports it
    /// in any role, until the member restarts.
    ///
    /// In `apply`, this monitors the session for all members; in `handle(_:aux:at:effects:)`, for that member only.
    public mutating func monitorForAux(_ session: SessionID) { list.append(.monitorForAux(.session(session))) }

    /// Monitors a node for a member's `Aux` value, like a session. Its state is reported by `AuxEvent.nodeUp` or
    /// `nodeDown`, at once and on every change.
    public mutating func monitorForAux(_ node: NodeName) { list.append(.monitorForAux(.node(node))) }

    /// Stops monitoring a session for `Aux` values.
    public mutating func demonitorForAux(_ session: SessionID) { list.append(.demonitorForAux(.session(session))) }

    /// Stops monitoring a node for `Aux` values.
    public mutating func demonitorForAux(_ node: NodeName) { list.append(.demonitorForAux(.node(node))) }

    /// Sets a timer, which fires once and is then reported by `MachineEvent.timeout`. It replaces a timer of the same
    /// name.
    ///
    /// The old timer may have fired already. It is then still reported, so the state must show that it is too early.
    /// Timers end with their leader, so set them again in `entered(_:effects:)`.
    ///
    /// - Parameter name: at most 255 bytes.
    public mutating func setTimer(_ name: String, after duration: Duration) {
        list.append(.timer(name, .after(duration)))
    }

    /// Sets a timer that fires when the log's time (`ApplyContext.time`) reaches `time`. Otherwise like
    /// `setTimer(_:after:)`.
    public mutating func setTimer(_ name: String, at time: LeaderTime) { list.append(.timer(name, .at(time))) }

    /// Cancels a timer, if there is one. It may have fired already, and is then still reported.
    public mutating func cancelTimer(_ name: String) { list.append(.timer(name, .never)) }

    /// Reads commands from the log, in memory or on disk, and passes them to `then`, which may emit more effects.
    ///
    /// - Parameters:
    ///   - node: the node whose member reads; the leader's by default.
    ///   - then: runs on the node's event loop; never, if that ends before. The member that has read carries out its
    ///     effects, even if it does not lead: it sends messages, calls handlers of its node, and has the leader append
    ///     commands. Replies, timers and monitors work on a leader only.
    public mutating func readLog(
        _ indexes: [LogIndex], on node: NodeName? = nil,
        then: @escaping @Sendable (ReadEntries, inout Effects) -> Void
    ) {
        list.append(.readLog(Effect.LogReading(indexes: indexes, node: node, then: then)))
    }

    /// Tells every member that the state needs the log through `index` no longer, except for the live indexes of its
    /// snapshot. Members may then take a snapshot and compact their logs earlier than they would otherwise.
    ///
    /// - Parameter index: at most that of the current entry.
    public mutating func releaseCursor(at index: LogIndex) { list.append(.releaseCursor(index)) }

    /// Tells every member that this is a good moment for a checkpoint: a snapshot that does not compact the log yet.
    /// Members take one if there were enough entries since the last (`KernelConfiguration.checkpointInterval`).
    ///
    /// - Parameter index: at most that of the current entry.
    public mutating func checkpoint(at index: LogIndex) { list.append(.checkpoint(index)) }

    /// Sends a command to the `Aux` value of every member, as `AuxEvent.cast`.
    public mutating func tellAux(_ command: some WireCodable) { list.append(.aux(encoded(command))) }

    /// Does nothing. It exists for machines that are ported from Ra; Swift frees memory at once.
    public mutating func collectGarbage() {}

    /// Adds an effect.
    public mutating func add(_ effect: Effect) { list.append(effect) }

    private func encoded(_ value: some WireCodable) -> ByteBuffer {
        var buffer = ByteBuffer()
        value.encode(into: &buffer)
        return buffer
    }
}
