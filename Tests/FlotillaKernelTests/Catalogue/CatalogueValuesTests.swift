import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

private let start = Instant(nanoseconds: 0)
private func node(_ number: UInt64) -> NodeID { NodeID(high: 1, low: number) }
private func cluster(_ number: UInt64) -> ClusterID { ClusterID(high: 1, low: number) }

private func row(_ number: UInt64, _ name: String = "c", by claimant: UInt64? = nil) throws -> Registration {
    Registration(name: try ClusterName(name), cluster: cluster(number), claimant: claimant.map(node))
}

extension Catalogue {
    /// Applies one change as batch `number` from the node `sender`.
    ///
    /// - Returns: the numbers of the clusters that have the name `c` afterwards.
    fileprivate mutating func apply(
        _ change: CatalogueBatch.Change, by sender: UInt64, number: UInt64
    ) throws -> [UInt64] {
        apply(CatalogueBatch(node: node(sender), stamp: .init(incarnation: 1, number: number), changes: [change]))
        return clusters(named: try ClusterName("c")).map(\.low)
    }
}

@Suite("The rules of the catalogue, without a kernel")
struct CatalogueValuesTests {
    @Test func `the first claim to a name wins, and lasts until all its claimants have withdrawn`() throws {
        var catalogue = Catalogue()
        let steps: [(CatalogueBatch.Change, UInt64)] = try [
            (.claim(row(1, by: 1)), 1), (.claim(row(2, by: 3)), 3), (.claim(row(1, by: 2)), 2),
            (.withdraw(cluster(1)), 1),
            (.withdraw(cluster(1)), 2), (.add(row(3)), 1), (.add(row(4)), 1), (.withdraw(cluster(3)), 1),
            (.replace(row(5)), 1),
        ]
        let states = try zip(steps, 1...).map { try catalogue.apply($0.0, by: $0.1, number: $1) }
        #expect(states == [[1], [1], [1], [1], [], [3], [3, 4], [3, 4], [5]])
    }

    @Test func `the catalogue's pages list each name once, in sorted order`() throws {
        var catalogue = Catalogue()
        for (number, name) in zip(UInt64(1)..., ["c", "a", "b", "a"]) {
            _ = try catalogue.apply(.add(row(number, name)), by: 1, number: number)
        }
        let pages = [nil, try ClusterName("b")].map { catalogue.page(after: $0, of: 2) }
        #expect(pages.map { $0.clusters.map(\.name.description) } == [["a", "b"], ["c"]])
        #expect(pages.map(\.more) == [true, false])
    }

    @Test func `a delayed claim does not restore a released name, even after a snapshot`() throws {
        var (catalogue, copy) = (Catalogue(), Catalogue())
        for number: UInt64 in 10...2_500 {
            _ = try catalogue.apply(.add(row(number, "d\(number)")), by: 2, number: number)
        }
        _ = try catalogue.apply(.release(cluster(1)), by: 1, number: 2)
        let snapshot = try #require(catalogue.snapshot())
        while let piece = try snapshot.next() { try copy.restore(piece) }
        let named = try copy.apply(.claim(row(1, by: 1)), by: 1, number: 1)
        #expect(named == [] && copy.registrations == catalogue.registrations)
    }

    @Test func `a census waits for all pages of all nodes, and uses the latest copy of a catalogue`() throws {
        let ballot = Ballot(number: 1, catalogue: cluster(9))
        var census = Census(ballot, electorate: [node(1), node(2)], fleets: [], now: start)
        let hosted = try (10...1_500).map { try row($0, "d\($0)") }
        for number: UInt64 in [1, 2] {
            #expect(census.progress == .waiting(for: (number...2).map(node)))
            var (answer, copy) = (CensusAnswer(ballot, to: node(1)), CensusPage(rows: [try row(number)]))
            copy.catalogue = cluster(8)
            copy.lastIndex = LogIndex(number)
            answer.addPages([CensusPage(rows: number == 1 ? hosted : []), copy])
            var next: UInt32? = 0
            while let page = next.flatMap({ answer[$0] }) { next = census.receive(page, from: node(number), at: start) }
        }
        #expect(try census.progress == .found([row(2)] + hosted))
    }

    @Test func `a registrar resends its batch to a new leader, and ignores the old leader's reply`() throws {
        var registrar = Registrar<Int>(incarnation: Incarnation(1), now: start)
        registrar.add(.init(question: .init(name: try ClusterName("c"), purpose: 7, deadline: start + .seconds(9))))
        let stamps = [1, 2].map { (number: UInt64) in
            registrar.aim(at: .init(catalogue: cluster(number), node: node(1), term: Term(1)), now: start)
            return registrar.beginBatch(of: 10, deletionsEnd: 4).stamp
        }
        let answered = stamps.map { registrar.receive([[]], for: $0).map(\.0.purpose) }
        #expect(answered == [[], [7]] && registrar.nextDeletion == 4)
    }

    @Test func `without a catalogue leader, a registrar fails lookups but keeps other changes`() throws {
        var registrar = Registrar<Int>(incarnation: Incarnation(1), now: start)
        registrar.add(
            .init(
                change: .claim(try row(1)),
                question: .init(name: try ClusterName("c"), purpose: 7, deadline: start + .seconds(9))))
        registrar.add(.init(change: .release(cluster(2))))
        let expired = [0, 1].map { registrar.removeExpired(at: start + .seconds($0), timeout: .seconds(1)).count }
        let left = registrar.beginBatch(of: 10, deletionsEnd: 0).items.map(\.change)
        #expect(expired == [0, 1] && left == [.release(cluster(2))])
    }
}
