import FlotillaConsensus
import FlotillaKernel
import FlotillaSimulation
import Testing

/// Tests permanent partial partitions. If some node can exchange messages with a majority, the cluster must have a
/// stable leader.
@Suite("Leadership under permanent link failures")
struct LinkTests {
    /// Returns whether messages from the node numbered `from` reach the node numbered `to`.
    private typealias Reach = (_ from: Int, _ to: Int) -> Bool

    /// Ten election timeouts.
    private static let timeout: UInt64 = 5_000_000_000

    /// Starts a cluster on all nodes, blocks the links that `reaches` excludes, and waits for twenty election timeouts.
    /// Returns whether a leader is serving at the end, and the number of elections in the second half of that time.
    private func leadership(nodes: Int, seed: UInt64, _ reaches: Reach) -> (serves: Bool, changes: Int) {
        var options = WorldOptions()
        options.nodes = nodes
        options.clusters = [WorldOptions.Cluster(name: "c", machine: "counter", members: Array(0..<nodes))]
        let world = World(Plan(seed: seed, options: options))
        defer { world.finish() }
        world.begin()
        guard world.awaitStart() else { return (false, 0) }
        for from in 0..<nodes {
            for to in 0..<nodes where from != to && !reaches(from, to) { world.network.block(from: from, to: to) }
        }
        // Wait before counting elections, because a partitioned leader needs time to notice the partition and step
        // down.
        _ = world.advance(for: Self.timeout) { false }
        let before = world.report.elections
        _ = world.advance(for: Self.timeout) { false }
        let leads = world.leader(of: 0)?.server.core.readyToServe == true
        return (leads && world.violation == nil, world.report.elections - before)
    }

    private func canLead(nodes: Int, _ reaches: Reach) -> Bool {
        (0..<nodes).contains { dispatcher in
            let both = (0..<nodes).filter { $0 == dispatcher || (reaches(dispatcher, $0) && reaches($0, dispatcher)) }
            return both.count > nodes / 2
        }
    }

    /// A leader that can send messages but receives none must step down, because it cannot commit anything.
    @Test(arguments: 0..<64)
    func `three nodes have a stable leader whenever two of them can reach each other`(mask: Int) {
        let links = [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)]
        let reaches: Reach = { from, to in
            links.firstIndex { $0 == (from, to) }.map { mask & (1 << $0) == 0 } ?? true
        }
        let outcome = leadership(nodes: 3, seed: UInt64(mask) + 1, reaches)
        #expect(outcome.serves == canLead(nodes: 3, reaches))
        #expect(outcome.changes <= 2)
    }

    /// One representative of every undirected graph on five nodes, up to isomorphism.
    static let meshes: [Int] = {
        let pairs = Mesh.pairs
        var seen: Set<Int> = []
        return (0..<(1 << pairs.count)).filter { seen.insert(Mesh.canonical($0)).inserted }
    }()

    @Test(arguments: LinkTests.meshes)
    func `five nodes have a stable leader whenever one of them can reach two others`(mesh: Int) {
        let reaches: Reach = { Mesh.connects(mesh, $0, $1) }
        let outcome = leadership(nodes: 5, seed: UInt64(mesh) + 100, reaches)
        #expect(outcome.serves == canLead(nodes: 5, reaches))
        #expect(outcome.changes <= 2)
    }
}

/// Undirected graphs on five nodes, each represented as a bit mask over the ten pairs of nodes.
enum Mesh {
    static let pairs: [(Int, Int)] = (0..<5).flatMap { left in ((left + 1)..<5).map { (left, $0) } }

    static func connects(_ mesh: Int, _ left: Int, _ right: Int) -> Bool {
        let pair = (min(left, right), max(left, right))
        return pairs.firstIndex { $0 == pair }.map { mesh & (1 << $0) != 0 } ?? true
    }

    /// Returns the smallest bit mask that represents the graph under any renumbering of its nodes.
    static func canonical(_ mesh: Int) -> Int {
        permutations([0, 1, 2, 3, 4]).map { names in
            pairs.indices.reduce(0) { bits, position in
                let (left, right) = pairs[position]
                return connects(mesh, names[left], names[right]) ? bits | 1 << position : bits
            }
        }.min() ?? mesh
    }

    private static func permutations(_ items: [Int]) -> [[Int]] {
        guard items.count > 1 else { return [items] }
        return items.flatMap { first in permutations(items.filter { $0 != first }).map { [first] + $0 } }
    }
}
