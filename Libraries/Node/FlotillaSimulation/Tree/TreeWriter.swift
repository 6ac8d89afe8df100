import FlotillaMachines
import FlotillaWire
import NIOCore

/// Runs transactions as the SDK does: it reads at one revision, and commits if that has not changed. It also compacts.
struct TreeWriter {
    /// Transfers keep their sum at 0.
    static let accounts = Tree.KeyRange(prefix: Array("/accounts/".utf8))
    /// A seat is added only while there are fewer than two. A third would be a phantom.
    static let seats = Tree.KeyRange(prefix: Array("/seats/".utf8))

    let caller: TreeCaller

    /// What is wrong with the items of one revision.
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
