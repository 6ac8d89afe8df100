import FlotillaWire
import NIOCore

/// The client's record of one command or query that has been submitted and has not completed yet.
struct Slot {
    enum State {
        case free
        /// The operation is waiting to be sent, either for the first time or as a retry.
        case queued
        /// The operation was written to the connection with this number.
        case sent(connection: Int)
    }

    var state = State.free
    /// Incremented whenever the slot is reused or the operation is resent. The value is part of the correlation number
    /// on the wire, so that late responses do not match.
    var generation: UInt32 = 0
    var kind = OperationKind.command
    var route = 0
    /// The task that waits for the result; `nil` for an operation of a pipeline.
    var caller: Caller?
    /// The number of the pipeline that gets the result.
    var pipeline = 0
    /// The number that the caller has given the operation.
    var correlation: UInt64 = 0
    var deadline = NIODeadline.distantFuture
    /// The `ClientSession.number` of the command's session. Like `serial`, the value is 0 without a session, and until
    /// the command is first sent.
    var session: UInt64 = 0
    var serial: UInt64 = 0
    /// Whether the command's serial number and checksum have been written into its frame.
    var isSealed = false
    /// Whether an earlier attempt to send the command may have been applied, although its response will never arrive.
    var isUncertain = false
    /// Whether the query would have been resent, if it were not held.
    var isResendPostponed = false
    /// The time until which a query is not resent to another member, because its node has reported a slow query.
    var heldUntil = NIODeadline.distantPast
    private var lastRefusal: Refusal?
    /// The frame that contains the encoded operation. `offset` and `length` give the operation's position in the frame.
    var frame: OutFrame?
    var offset = 0
    var length = 0

    /// Boxes a rejection error. Few operations are rejected, and storing the error inline would enlarge every slot.
    private final class Refusal {
        let error: FlotillaError
        init(_ error: FlotillaError) { self.error = error }
    }

    /// Why the operation was last rejected.
    var refusal: FlotillaError? {
        get { lastRefusal?.error }
        set { lastRefusal = newValue.map(Refusal.init) }
    }

    var isSent: Bool {
        if case .sent = state { true } else { false }
    }

    var isHeld: Bool { heldUntil != .distantPast }

    /// Whether the query may be blocking its node, and is never resent unless that node rejects it.
    var isSlow: Bool { heldUntil == .distantFuture }

    /// Whether the operation can be sent again without harm.
    var isSafeToResend: Bool { kind.isQuery ? !isSlow : serial > 0 }

    /// Whether the operation is a command that the cluster may have applied, although no response has arrived.
    var mayBeApplied: Bool { !kind.isQuery && (isSent || isUncertain) }

    /// Fills the slot with an operation that waits to be sent.
    mutating func begin(_ item: SubmittedItem, deadline: NIODeadline, route: Int, _ frame: OutFrame) {
        state = .queued
        kind = frame.kind
        self.route = route
        correlation = item.correlation
        self.deadline = deadline
        self.frame = frame
        offset = item.offset
        length = item.length
        session = 0
        serial = 0
        isSealed = false
        isUncertain = false
        endHold()
    }

    mutating func endHold() { (heldUntil, isResendPostponed) = (.distantPast, false) }

    /// Writes a command's session ID, serial number and checksum into its encoded bytes.
    ///
    /// - Parameter session: The `ClientSession.number` of the command's session.
    mutating func seal(_ item: UnsafeMutableRawBufferPointer, in place: CommandPrefix.Session?, of session: UInt64) {
        CommandItem.seal(item, in: place)
        isSealed = true
        self.session = place == nil ? 0 : session
        serial = place?.serial ?? 0
    }

    /// Frees the slot, and returns the fields needed to deliver the result. Later responses to the operation no longer
    /// match the slot.
    mutating func end() -> Answered {
        let answered = Answered(
            caller: caller, pipeline: pipeline, correlation: correlation, kind: kind, route: route, length: length,
            session: session, serial: serial)
        state = .free
        generation &+= 1
        caller = nil
        frame = nil
        lastRefusal = nil
        return answered
    }
}

/// The fields of a freed `Slot` that are needed to deliver the operation's result.
struct Answered {
    var caller: Caller?
    var pipeline: Int
    var correlation: UInt64
    var kind: OperationKind
    var route: Int
    var length: Int
    var session: UInt64
    var serial: UInt64
}
