import FlotillaWire
import NIOCore

/// An event for the state machine. The leader writes the event into the Raft log, so every member handles the event at
/// the same index.
public enum MachineEvent: Equatable, Sendable {
    /// Why a session is reported as down.
    public enum DownReason: UInt8, Sendable {
        /// The session was closed or has expired.
        case ended = 0
        /// The session did not exist when the state machine began to monitor it.
        case unknown = 1
    }

    /// A monitored client session has been closed, has expired or does not exist.
    case down(SessionID, DownReason)
    /// A monitored node is up. Also reported when monitoring begins.
    case nodeUp(NodeName)
    /// A monitored node is down. Also reported when monitoring begins.
    case nodeDown(NodeName)
    /// The timer with this name has fired.
    case timeout(String)
    /// The cluster runs a new state machine version from this entry on. The state machine can migrate its state when it
    /// handles this event.
    case versionChanged(from: MachineVersion, to: MachineVersion)
}

extension MachineEvent {
    /// The kind of log entry that carries this event, or `nil` for a version change, which a no-op entry carries.
    package var entryKind: EntryKind? {
        switch self {
        case .down: .down
        case .nodeUp: .nodeUp
        case .nodeDown: .nodeDown
        case .timeout: .timeout
        case .versionChanged: nil
        }
    }

    /// The encoded body of the log entry that carries this event.
    package var entryBody: ByteBuffer {
        var body = ByteBuffer()
        switch self {
        case .down(let session, let reason):
            session.encode(into: &body)
            body.writeLittle(reason.rawValue)
        case .nodeUp(let node), .nodeDown(let node): body.writeText(node.description)
        case .timeout(let name): body.writeText(name)
        case .versionChanged: break
        }
        return body
    }

    /// Decodes the event in a log entry. Returns `nil` if the entry is not an event or is malformed. The result depends
    /// only on the entry, so all members agree.
    package init?(_ kind: EntryKind, body: ByteBuffer) {
        var reader = WireReader(body)
        do throws(WireError) {
            switch kind {
            case .down:
                let session = try SessionID(from: &reader)
                guard let reason = DownReason(rawValue: try reader.integer()) else { return nil }
                self = .down(session, reason)
            case .nodeUp: self = .nodeUp(try reader.nodeName())
            case .nodeDown: self = .nodeDown(try reader.nodeName())
            case .timeout: self = .timeout(try reader.string())
            case .command, .noop, .configuration, .sessionRegister, .sessionExpire, .endOfLife: return nil
            }
        } catch { return nil }
    }
}

/// The role of a member, as reported to its state machine.
public enum MachineRole: Sendable, Equatable, CaseIterable {
    /// The member has started and has recovered its previous state. Reported once after every start, even for a new
    /// member.
    case recovered
    /// The member is a follower, whether or not it knows a leader.
    case follower
    /// The member requests pre-votes.
    case preCandidate
    /// The member requests votes.
    case candidate
    /// The member is the leader. Set timers and monitors for this role, because a leader change discards them.
    case leader
    /// The member receives a snapshot from another member.
    case receivingSnapshot
    /// The member's cluster has been deleted. The state machine receives no further calls.
    case endOfLife
}
