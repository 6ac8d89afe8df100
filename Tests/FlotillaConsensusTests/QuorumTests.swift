import FlotillaWire
import Testing

@testable import FlotillaConsensus

@Suite("Majorities")
struct QuorumTests {
    private func configuration(
        voters: Int, learners: Int = 0, movesAt level: FormatLevel? = nil
    ) throws -> ClusterConfiguration {
        var configuration = ClusterConfiguration(
            members: try (0..<voters + learners).map { number in
                Member(
                    id: try ServerID("c@n\(number)"), uid: ServerUID(high: 1, low: UInt64(number)), nodeID: .none,
                    address: NodeAddress(host: "h", port: 1), role: number < voters ? .voter : .nonVoter)
            })
        if let level {
            configuration.formatLevel = level
            configuration.move = .init(old: configuration.members[0].uid, new: configuration.members[1].uid)
        }
        return configuration
    }

    @Test func `a majority is more than half of the voters`() throws {
        let sizes = try (1...7).map { count in
            let quorum = Quorum(try configuration(voters: count, learners: 2), seenBy: .none)
            return (0...count).first { agreeing in quorum.isMet { $0 < agreeing || $0 >= count } }
        }
        #expect(sizes == [1, 2, 2, 3, 3, 4, 4])
    }

    @Test(arguments: 2...7)
    func `during a move, a quorum needs a majority of both the old and the new voters`(_ voters: Int) throws {
        let joint = try configuration(voters: voters, movesAt: .healing)
        let earlier = Quorum(try configuration(voters: voters, movesAt: .moves), seenBy: .none)
        for set in 0..<1 << voters {
            let expected = [1, 2].allSatisfy { (set & ~$0).nonzeroBitCount > (voters - 1) / 2 }
            #expect(Quorum(joint, seenBy: .none).isMet { set >> $0 & 1 == 1 } == expected)
            #expect(joint.hasMajority { set >> $0.low & 1 == 1 } == expected)
            #expect(earlier.isMet { set >> $0 & 1 == 1 } == (set.nonzeroBitCount > voters / 2))
        }
    }

    @Test(arguments: 1...Limits.members)
    func `the index that a majority has reached is the median of the match indexes`(_ count: Int) throws {
        var random = SplitMix64(seed: UInt64(count))
        let quorum = Quorum(try configuration(voters: count), seenBy: .none)
        for _ in 0..<200 {
            let matches = (0...count).map { _ in LogIndex(random.next() % 6) }
            #expect(quorum.reached { matches[$0] } == matches.prefix(count).sorted(by: >)[count / 2])
        }
    }

    @Test func `the index that a majority has reached is zero if there are no voters`() throws {
        #expect(Quorum(try configuration(voters: 0, learners: 1), seenBy: .none).reached { _ in LogIndex(5) } == .zero)
    }
}
