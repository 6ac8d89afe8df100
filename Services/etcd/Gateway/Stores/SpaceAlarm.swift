import Flotilla
import NIOCore
import Synchronization

/// etcd's alarm NOSPACE. It is on while the tree is full, and for a while after the nodes had no room for a write.
final class SpaceAlarm: Sendable {
    private let end = Mutex(NIODeadline.distantPast)

    func noteRefusalOfNodes(at now: NIODeadline = .now()) { end.withLock { $0 = now + .seconds(10) } }

    /// As in etcd, the next write that is refused raises it again.
    func disarm() { end.withLock { $0 = .distantPast } }

    func isOn(treeIsFull: Bool, at now: NIODeadline = .now()) -> Bool { treeIsFull || now < end.withLock { $0 } }
}
