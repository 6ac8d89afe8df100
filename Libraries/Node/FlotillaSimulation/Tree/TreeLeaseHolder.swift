import FlotillaMachines
import FlotillaWire
import NIOCore

/// Puts keys with a lease or a lifetime, one after the other, and checks that none goes before its time.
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

    /// - Parameter renewed: when the last command was sent that is known to have begun the key's time.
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
