import FlotillaMachines
import FlotillaWire
import NIOCore

/// Puts keys with a lease or a time to live, one at a time, and checks that no key expires early.
struct TreeLeaseHolder {
    static let keys = Tree.KeyRange(prefix: Array("/held/".utf8))
    private static let seconds = 2

    let caller: TreeCaller

    func work() {
        guard caller.isWriting else { return }
        let (lease, start) = (Tree.Lease(id: Int64(truncatingIfNeeded: caller.random.bits() | 1)), caller.now)
        let key = Tree.Key("/held/\(lease.id)")
        func put(_ lifetime: Tree.Lifetime) {
            caller.send(.perform(.put(Tree.Put(key, ByteBuffer(), lifetime: lifetime)))) { reply in
                if case .stored? = reply?.outcome { check(key, lease, renewed: start) } else { work() }
            }
        }
        if caller.random.chance(perMille: 300) { return put(.seconds(Self.seconds)) }
        caller.send(.grant(lease, seconds: Int64(Self.seconds))) { _ in put(.lease(lease)) }
    }

    /// Polls a key until it expires, renewing its lease occasionally, and checks that the key did not expire early.
    ///
    /// - Parameter renewed: The send time of the last command that is known to have started or renewed the key's
    ///   lifetime.
    private func check(_ key: Tree.Key, _ lease: Tree.Lease, renewed: UInt64) {
        caller.later(milliseconds: 50...300) {
            let sent = caller.now
            if caller.isWriting, caller.random.chance(perMille: 60) {
                return caller.send(.keepAlive([lease])) { reply in
                    check(key, lease, renewed: reply == nil || reply?.outcome == .leases([]) ? renewed : sent)
                }
            }
            caller.ask(.page(Tree.Read(Tree.KeyRange(key)))) { reply, _ in
                guard reply?.items == [] else { return check(key, lease, renewed: renewed) }
                let lived = Duration.nanoseconds(caller.now - renewed)
                if lived < .seconds(Self.seconds) {
                    caller.world.fail(.earlyExpiry, "\(TreePath(key: key)) is gone after \(lived)")
                }
                work()
            }
        }
    }
}
