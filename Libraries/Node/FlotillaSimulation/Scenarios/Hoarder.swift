import FlotillaKernel
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A client that fills a tree, a queue or a key-value store with numbered items, and deletes them.
struct Hoarder {
    private static let value = ByteBuffer(repeating: 0x2e, count: 12_000)

    let cluster: ClusterID
    let machine: String
    let client: ScenarioClient
    unowned let world: World

    private func store(_ item: Int) -> any WireCodable {
        switch machine {
        case "tree": Tree.Command.perform(.put(Tree.Put(Tree.Key("/\(item)"), Self.value)))
        case "queue": Queue.Command.enqueue(Self.value)
        default: KeyValue.Command.put(KeyValue.Key("\(item)"), Self.value, ifIndex: nil)
        }
    }

    private func removal(_ item: Int) -> any WireCodable {
        switch machine {
        case "tree": Tree.Command.perform(.delete(Tree.Delete(Tree.KeyRange(Tree.Key("/\(item)")))))
        case "queue": Queue.Command.settle([UInt64(item + 1)])
        default: KeyValue.Command.delete(KeyValue.Key("\(item)"))
        }
    }

    /// Retries a command until it succeeds or is rejected with `noRoom`.
    ///
    /// - Returns: Whether the command succeeded.
    func send(_ command: any WireCodable) -> Bool {
        var number: UInt64?
        let isOver = world.advance(for: World.healLimit, every: 50_000_000) {
            if let number, client.answer(number) != nil || client.refusal(number)?.code == .noRoom { return true }
            guard number.map(client.isOver) ?? true else { return false }
            number = world.leader(of: cluster).map { client.submit(command, to: $0.server.uid, on: $0.host) }
            return false
        }
        if !isOver { world.fail(.liveness, "a command is neither answered nor refused: \(world.state(of: cluster))") }
        return number.flatMap(client.answer) != nil
    }

    /// Stores items until one is rejected with `noRoom` or `most` are stored, and returns the number stored.
    func fill(atMost most: Int = 2_000) -> Int { (0..<most).first { !send(store($0)) } ?? most }

    func overwrite(times: Int) -> Bool { (0..<times).allSatisfy { send(store($0 % 4)) } }

    func delete(_ items: some Sequence<Int>) -> Bool { items.allSatisfy { send(removal($0)) } }
}
