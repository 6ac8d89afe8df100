import FlotillaWire
import Testing

struct PlacementTests {
    private let nodes = (1...6).map { Sample.name("n\($0)") }
    private let names = (0..<600).map { Sample.clusterName("cluster-\($0)") }
    private var zones: [NodeName: String] {
        Dictionary(uniqueKeysWithValues: zip(nodes, ["a", "a", "b", "b", "c", "c"]))
    }

    @Test func `independent placements choose the same nodes, and spread clusters evenly`() {
        var (one, other) = (Placement(on: nodes, zones: [:]), Placement(on: nodes.reversed(), zones: [:]))
        let placed = names.map { one.place($0, size: 3) }
        #expect(placed == names.map { other.place($0, size: 3) })
        for node in nodes { #expect((250...350).contains(placed.count { $0.contains(node) }), "\(node)") }
    }

    @Test func `a cluster gets a member in each zone`() {
        var placement = Placement(on: nodes, zones: zones)
        for name in names.prefix(50) { #expect(Set(placement.place(name, size: 3).map { zones[$0] }).count == 3) }
    }

    @Test func `nodes that are down are chosen last, even if their zone has no member yet`() {
        var placement = Placement(on: nodes, down: Set(nodes[4...]), zones: zones)
        let placed = placement.place(names[0], size: 9)
        #expect(placed.count == 6 && Set(placed[4...]) == Set(nodes[4...]))
    }

    @Test func `a moved member stays in its zone`() {
        var placement = Placement(on: nodes, zones: zones)
        for name in names.prefix(20) {
            #expect(placement.place(name, besides: [nodes[0], nodes[2], nodes[4]], insteadOf: nodes[2]) == nodes[3])
        }
        #expect(placement.place(names[0], besides: nodes) == nil)
    }

    @Test func `with member counts, the nodes with the fewest members are chosen first`() {
        var placement = Placement(on: nodes, zones: [:], counts: [nodes[0]: 10])
        for name in names.prefix(50) { _ = placement.place(name, size: 1) }
        #expect(nodes.map { placement.counts?[$0] } == [10, 10, 10, 10, 10, 10])
    }

    @Test func `with one zone per host, a cluster never has two members on a host, even after a move`() throws {
        let nodes = try (0..<12).map { try NodeName("host\($0 / 4)-\($0 % 4)") }
        let hosts = Dictionary(uniqueKeysWithValues: nodes.map { ($0, String($0.description.prefix(5))) })
        var placement = Placement(on: nodes, zones: hosts, counts: [:])
        for name in names {
            let placed = placement.place(name, size: 3)
            #expect(Set(placed.map { hosts[$0] }).count == 3)
            var choice = placement
            #expect(choice.place(name, besides: placed, insteadOf: placed[0]).flatMap { hosts[$0] } == hosts[placed[0]])
        }
        #expect(nodes.allSatisfy { placement.counts?[$0] == 150 })
    }
}
