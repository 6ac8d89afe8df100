import FlotillaMachines
import FlotillaWire
import NIOCore

/// Runs optimistic transactions as the SDK does: reads keys at one revision, and commits only if they have not changed
/// since. Occasionally compacts the tree's history instead.
struct TreeWriter {
    /// The keys of the accounts between which transactions transfer amounts. The balances must always sum to 0.
    static let accounts = Tree.KeyRange(prefix: Array("/accounts/".utf8))
    /// The keys of booked seats. A transaction adds a seat only if it has read fewer than two, so a third seat would
    /// reveal a phantom read.
    static let seats = Tree.KeyRange(prefix: Array("/seats/".utf8))

    let caller: TreeCaller

    /// Returns a description of the violation if the items of one revision break the invariant on accounts or seats,
    /// otherwise `nil`.
    static func fault(in items: some Collection<Tree.Item>) -> String? {
        let sum = items.filter { accounts.contains($0.key) }.reduce(0) { $0 + balance($1) }
        let taken = items.count { seats.contains($0.key) }
        return sum == 0 && taken <= 2 ? nil : "the accounts have a sum of \(sum), and \(taken) seats are taken"
    }

    private static func balance(_ item: Tree.Item?) -> Int64 { item?.value.getInteger(at: 0) ?? 0 }

    func work() {
        caller.later(milliseconds: 0...200) {
            guard caller.isWriting else { return }
            let isTransfer = caller.random.chance(perMille: 500)
            caller.ask(.page(Tree.Read(isTransfer ? Self.accounts : Self.seats))) { reply, _ in
                guard let reply, let items = reply.items else { return work() }
                if let fault = Self.fault(in: items) { caller.world.fail(.serializable, fault) }
                let transaction = isTransfer ? transfer(items) : book(items, at: reply.revision)
                let compacts = caller.random.chance(perMille: 40)
                caller.send(compacts ? .compact(reply.revision) : .perform(.transaction(transaction))) { _ in work() }
            }
        }
    }

    private func transfer(_ items: [Tree.Item]) -> Tree.Transaction {
        let amount = Int64(caller.random.number(1...1_000))
        var transaction = Tree.Transaction(then: [])
        for (name, change) in zip(caller.random.shuffled(["a", "b", "c"]), [amount, -amount]) {
            let key = Tree.Key("/accounts/\(name)")
            let item = items.first { $0.key == key }
            transaction.conditions.append(.number(Tree.KeyRange(key), .revision, .equal, item?.revision ?? 0))
            transaction.success.append(.put(Tree.Put(key, ByteBuffer(integer: Self.balance(item) + change))))
        }
        return transaction
    }

    private func book(_ items: [Tree.Item], at revision: Int64) -> Tree.Transaction {
        let seat = Tree.Put(Tree.Key("/seats/\(caller.random.bits())"), ByteBuffer())
        return Tree.Transaction(
            if: [.unchanged(Self.seats, since: revision)],
            then: [items.count < 2 ? .put(seat) : .delete(Tree.Delete(Self.seats))])
    }
}
