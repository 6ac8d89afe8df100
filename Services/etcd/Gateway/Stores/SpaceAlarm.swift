import Flotilla
import NIOCore
import Synchronization

/// Emulates etcd's NOSPACE alarm. The alarm is active while the tree is full, and for 10 seconds after a node rejected
/// a write for lack of memory or disk space.
final class SpaceAlarm: Sendable {
    private let end = Mutex(NIODeadline.distantPast)

    func noteRefusalOfNodes(at now: NIODeadline = .now()) { end.withLock { $0 = now + .seconds(10) } }

    /// Clears the alarm that a node's rejection raised. As in etcd, the next rejected write raises the alarm again.
    func disarm() { end.withLock { $0 = .distantPast } }

    func isOn(treeIsFull: Bool, at now: NIODeadline = .now()) -> Bool { treeIsFull || now < end.withLock { $0 } }
}
