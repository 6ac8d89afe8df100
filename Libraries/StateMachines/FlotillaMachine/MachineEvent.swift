import FlotillaWire
import NIOCore

/// An event that the leader writes into the log for the state machine. So every member handles it at the same place.
public enum MachineEvent: Equatable, Sendable {
    /// Why a session is reported as down.
    public enum DownReason: UInt8, Sendable {
        /// The session was closed or has expired.
        case ended = 0
        /// The session did not exist when the machine began to monitor it.
        case unknown = 1
    }

    /// A monitored client session has ended.
    case down(SessionID, DownReason)
    /// A monitored node is up. Also reported when monitoring begins.
    case nodeUp(NodeName)
    /// A monitored node is down. Also reported when monitoring begins.
    case nodeDown(NodeName)
    /// The timer with this name has fired.
    case timeout(String)
    /// From here on the cluster runs another version of the machine. The new code may convert the state here.
    case versionChanged(from: MachineVersion, to: MachineVersion)
}

extension MachineEvent {
    /// The kind of entry that contains the event; `nil` for a change of version, which a noop contains.
    package var entryKind: EntryKind? {
        switch self {
        case .down: .down
        case .nodeUp: .nodeUp
        case .nodeDown: .nodeDown
        case .timeout: .timeout
        case .versionChanged: nil
        }
    }

    /// The body of that entry.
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

    /// Reads the event in an entry; `nil` if there is none, or none that can be read. That is the same on every member.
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

/// The role of a server, as its state machine sees it.
public enum MachineRole: Sendable, Equatable, CaseIterable {
    /// The server has started, and its state is as recent as before. Reported once after a start, also of a new server.
    case recovered
    /// The member follows a leader, or waits for one.
    case follower
    /// The member requests pre-votes.
    case preCandidate
    /// The member requests votes.
    case candidate
    /// The member leads. Set timers and monitors here: those of the previous leader are gone.
    case leader
    /// The member receives a snapshot from another member.
    case receivingSnapshot
    /// Its cluster was deleted. This is the last call to the machine.
    case endOfLife
}
