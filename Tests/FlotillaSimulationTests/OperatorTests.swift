import Testing

@testable import FlotillaSimulation

@Suite("The simulated operator")
struct OperatorTests {
    @Test(arguments: [[0], [0, 1]])
    func `wiped nodes that have formed a separate fleet are introduced to the old fleet`(wiped: [Int]) throws {
        var options = WorldOptions()
        options.clusters = []
        let world = World(Plan(seed: 1, options: options))
        defer { world.finish() }
        let (nodes, client) = ([0, 1, 2], ScenarioClient(world: world))
        defer { client.close() }
        var random = Randomness.of("details", seed: 1)
        for computer in world.computers { computer.start() }
        try #require(world.advance(for: World.healLimit) { world.areConnected(nodes) })
        try #require(world.start(world.startRequest(&random, on: [2]), by: client, at: 2))
        world.wait(1_000_000_000)
        for computer in world.computers { computer.kill("the fleet stops") }
        for host in wiped { world.replaceDisk(of: host, &random) }
        try #require(world.advance(for: World.healLimit) { world.areConnected(wiped) })
        try #require(world.start(world.startRequest(&random, on: [0]), by: client, at: 0))
        for host in nodes where !wiped.contains(host) { world.computers[host].start() }
        try #require(!world.advance(for: 5_000_000_000) { world.areConnected(nodes) })
        world.introduceUsedNewcomers(among: nodes, client)
        #expect(world.advance(for: World.healLimit) { world.areConnected(nodes) })
    }
}
