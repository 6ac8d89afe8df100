import FlotillaMachine
import FlotillaWire
import NIOCore

/// The seats of a hall. Who wants one holds it for a minute, and buys it or lets it go. A seat is free again when the minute
/// is over, or when whoever holds it is gone.
public struct Seats: StateMachine, WireCodable {
    /// How long a seat is held for somebody who does not buy it.
    static let patience = Duration.seconds(60)
    /// How many seats may be held or sold.
    static let seatsMax = 100_000

    /// Version 0 did not know until when a seat is held, and freed it whenever a timer fired.
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    /// What has become of a seat; one that there is nothing of is free.
    private enum Seat: Equatable {
        /// Until `nil` where it was held under version 0.
        case held(SessionID, until: LeaderTime?)
        case sold
    }

    private var seats: [String: Seat] = [:]

    public init(configuration: MachineConfiguration) {}

    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        guard let session = context.session else { return .refused }
        switch command {
        case .hold(let name):
            // The seat gives its name to a timer, and those names have a limit.
            guard name.utf8.count <= Limits.nameBytes else { return .refused }
            guard seats[name] == nil, seats.count < Self.seatsMax else { return .refused }
            let end = context.machineVersion >= 1 ? context.time.advanced(by: Self.patience) : nil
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
        if let end { effects.setTimer(name, at: end) } else { effects.setTimer(name, after: Self.patience) }
        effects.monitor(session)
    }

    /// Is told through the log, so that all members free the same seats at the same place.
    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        switch event {
        case .timeout(let name):
            guard case .held(let session, let end) = seats[name] else { return }
            // It may have fired for somebody who let the seat go just then.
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

    /// Timers and what is watched are the leader's, so the next leader sets and watches anew.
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

    // MARK: The whole state, for snapshots

    /// Stands before the session that holds a seat where it is followed by until when: no session has it.
    private static let timed = SessionID(.max)

    /// Equal states must give equal bytes, so the seats are written in the order of their names. What version 0 has made is
    /// written as it did: older code may read it.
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
