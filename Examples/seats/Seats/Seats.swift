import FlotillaKit
import NIOCore

/// A state machine for seat reservations. A client holds a seat for up to a minute, and then buys or releases the seat.
/// A held seat becomes free when the minute has passed, or when the holder's session is closed or expires.
public struct Seats: StateMachine, WireCodable {
    /// How long a client can hold a seat without buying it.
    static let timeout = Duration.seconds(60)
    /// The maximum total number of held and sold seats.
    static let seatsMax = 100_000

    /// Version 1 stores the expiry time of each hold. Version 0 does not, and frees a seat whenever the seat's timer
    /// fires.
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    /// The state of a seat that is not free. A free seat has no entry in `seats`.
    private enum Seat: Equatable {
        /// A session holds the seat until the given time. The time is `nil` if the hold was made under version 0.
        case held(SessionID, until: LeaderTime?)
        case sold
    }

    private var seats: [String: Seat] = [:]

    public init(configuration: MachineConfiguration) {}

    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        guard let session = context.session else { return .refused }
        switch command {
        case .hold(let name):
            // Limit the length of the seat's name, because it is also used as the name of a timer.
            guard name.utf8.count <= Limits.nameBytes else { return .refused }
            guard seats[name] == nil, seats.count < Self.seatsMax else { return .refused }
            let end = context.machineVersion >= 1 ? context.time.advanced(by: Self.timeout) : nil
            seats[name] = .held(session, until: end)
            watch(name, session, until: end, &effects)
        case .buy(let name):
            guard holder(of: name) == session else { return .refused }
            seats[name] = .sold
            effects.cancelTimer(name)
        case .release(let name):
            guard holder(of: name) == session else { return .refused }
            seats[name] = nil
            effects.cancelTimer(name)
        }
        return .done
    }

    private func holder(of name: String) -> SessionID? {
        if case .held(let session, _) = seats[name] { session } else { nil }
    }

    private func watch(_ name: String, _ session: SessionID, until end: LeaderTime?, _ effects: inout Effects) {
        if let end { effects.setTimer(name, at: end) } else { effects.setTimer(name, after: Self.timeout) }
        effects.monitor(session)
    }

    /// Frees seats whose hold has expired, or whose holder's session was closed or has expired. Events go through the
    /// Raft log, so all members free the same seats at the same log index.
    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        switch event {
        case .timeout(let name):
            guard case .held(let session, let end) = seats[name] else { return }
            // Set the timer again if the current hold has not expired. The event may belong to an earlier hold that was
            // released just as its timer fired.
            if let end, context.time < end { return effects.setTimer(name, at: end) }
            seats[name] = nil
            effects.send(Expired(seat: name), to: session)
        case .down(let session, _):
            for name in seats.keys.sorted() where holder(of: name) == session {
                seats[name] = nil
                effects.cancelTimer(name)
            }
        case .nodeUp, .nodeDown, .versionChanged: break
        }
    }

    /// Sets the timers and session monitors again when this member becomes the leader, because they exist only on the
    /// leader.
    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for name in seats.keys.sorted() {
            if case .held(let session, let end) = seats[name] { watch(name, session, until: end, &effects) }
        }
    }

    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        switch seats[query.seat] {
        case nil: .free
        case .held(let session, _): .held(by: session)
        case .sold: .sold
        }
    }

    // MARK: Encoding the state for snapshots

    /// A marker in a snapshot, which indicates that a holder's session ID and an expiry time follow. No real session
    /// has this ID.
    private static let timed = SessionID(.max)

    /// Encodes the state for a snapshot. Seats are sorted by name, because equal states must produce equal bytes. Seats
    /// without an expiry time keep the format of version 0, so that older code can read the snapshot.
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(seats.sorted { $0.key < $1.key }) { buffer, entry in
            buffer.writeWholeText(entry.key)
            switch entry.value {
            case .sold: SessionID(0).encode(into: &buffer)
            case .held(let session, nil): session.encode(into: &buffer)
            case .held(let session, let end?):
                Self.timed.encode(into: &buffer)
                session.encode(into: &buffer)
                buffer.writeLittle(end.nanosecondsSince1970)
            }
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let entries = try reader.list(limit: Self.seatsMax) { (reader) throws(WireError) -> (String, Seat) in
            let (name, session) = (try reader.wholeText(), try SessionID(from: &reader))
            guard session == Self.timed else {
                return (name, session == SessionID(0) ? .sold : .held(session, until: nil))
            }
            let holder = try SessionID(from: &reader)
            return (name, .held(holder, until: LeaderTime(nanosecondsSince1970: try reader.integer())))
        }
        for (name, seat) in entries { seats[name] = seat }
    }
}
