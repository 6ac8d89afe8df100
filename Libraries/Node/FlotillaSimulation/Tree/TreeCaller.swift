import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Sends the commands and queries of a tree's simulated clients, without retries. Each call completes with the reply,
/// or with `nil` if the request fails or times out.
final class TreeCaller {
    unowned let world: World
    private let cluster: ClusterID
    private let client: ScenarioClient
    var random: Randomness
    /// Whether the simulated clients should still start new writes.
    var isWriting = true
    var isRunning = true

    init(_ cluster: ClusterID, _ client: ScenarioClient, seed: UInt64, world: World) {
        (self.cluster, self.client, self.world) = (cluster, client, world)
        random = Randomness(seed: seed)
    }

    var now: UInt64 { world.scheduler.now }

    func later(milliseconds: ClosedRange<Int>, _ body: @escaping () -> Void) {
        world.scheduler.after(UInt64(random.number(milliseconds)) * 1_000_000) { [self] in
            if isRunning { body() }
        }
    }

    func send(_ command: Tree.Command, then: @escaping (Tree.Reply?) -> Void) {
        let number = world.leader(of: cluster).map { client.submit(command, to: $0.server.uid, on: $0.host) }
        wait(for: number, since: now) { reply, _ in then(reply) }
    }

    /// Sends a query to a random member, or to the leader if `consistency` is `.leader`.
    func ask(
        _ query: Tree.Query, _ consistency: QueryConsistency = .consistent, after entry: AppliedEntry? = nil,
        then: @escaping (Tree.Reply?, LogIndex) -> Void
    ) {
        let target =
            consistency == .leader ? world.leader(of: cluster) : random.shuffled(world.servers(of: cluster)).first
        let number = target.map { client.query($0.server.uid, on: $0.host, consistency, after: entry, query.encode) }
        wait(for: number, since: now, then)
    }

    private func wait(for number: UInt64?, since start: UInt64, _ then: @escaping (Tree.Reply?, LogIndex) -> Void) {
        later(milliseconds: 1...20) { [self] in
            guard let number, .nanoseconds(now - start) < WatchPace.timeout else { return then(nil, .zero) }
            guard client.isOver(number) else { return wait(for: number, since: start, then) }
            do {
                then(
                    try client.answer(number).map { try Tree.Reply(wholePiece: $0) },
                    client.entry(number)?.index ?? .zero)
            } catch { world.fail(.client, "a tree's reply can't be read: \(error)") }
        }
    }
}

extension Tree.Reply {
    /// The items in the reply, or `nil` if the reply is not a page of items.
    var items: [Tree.Item]? { if case .page(let page) = outcome { page.items } else { nil } }
}
