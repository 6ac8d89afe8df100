import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct MembershipTests {
    @Test func `a configuration takes effect on leader and followers as soon as it is appended`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.changeConfiguration(at: 1, to: Fleet.configuration([1, 2, 3, 4]))
        #expect(fleet[1].configuration.members.count == 4)
        #expect(fleet[1].committedConfigurationIndex == .zero)
        fleet.settle()
        for number in 1...3 {
            #expect(fleet[number].configuration.members.count == 4)
            #expect(fleet[number].configurationIndex == 2)
            #expect(fleet[number].committedConfigurationIndex == 2)
        }
    }

    @Test func `the larger majority of a new configuration is required immediately`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.crash(3)
        fleet.changeConfiguration(at: 1, to: Fleet.configuration([1, 2, 3, 4]))
        fleet.settle()
        #expect(fleet[1].commitIndex == 1, "two of four are no majority")
    }

    @Test func `a member returns to the previous configuration when the latest configuration is overwritten`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.loses = { $0.to == 2 }
        fleet.heldDisks = [1]
        fleet.changeConfiguration(at: 1, to: Fleet.configuration([1, 2, 3, 4, 5]))
        fleet.settle()
        #expect(fleet[3].configuration.members.count == 5)
        fleet.crash(1)
        fleet.crash(3)
        fleet.loses = { _ in false }
        // Member 1 restarts without the configuration entry, which was not durable there and reached only member 3.
        fleet.heldDisks = []
        fleet.restart(1)
        fleet.campaign(2)
        fleet.restart(3)
        #expect(fleet[3].configuration.members.count == 5, "a restarted server finds it in its log")
        fleet.settle()
        #expect(fleet[3].configuration.members.count == 3)
        #expect(fleet[3].configurationIndex == .zero)
        #expect(fleet.log(of: 3) == fleet.log(of: 2))
    }

    @Test func `a non-voter receives all entries but does not count towards a majority`() {
        let fleet = Fleet(4, nonVoters: [3, 4])
        fleet.elect(1)
        fleet.propose(3, at: 1)
        fleet.settle()
        #expect(fleet.log(of: 4) == "1 1 1 1")
        #expect(fleet[4].commitIndex == 4)
        fleet.crash(2)
        fleet.propose(at: 1)
        fleet.settle()
        #expect(fleet.log(of: 4) == "1 1 1 1 1")
        #expect(fleet[1].commitIndex == 4, "one of two voters is no majority")
        #expect(!fleet.sent.contains { $0.to >= 3 && $0.message.isVoteRequest })
    }

    @Test func `a non-voter that was made a voter may campaign`() {
        let fleet = Fleet(4, nonVoters: [4])
        fleet.elect(1)
        fleet.changeConfiguration(at: 1, to: Fleet.configuration([1, 2, 3, 4]))
        fleet.settle()
        fleet.crash(1)
        fleet.elect(4)
        #expect(fleet.leaders == [4])
    }

    /// The member's log may lack the configuration that promotes it to a voter. The candidate has that configuration,
    /// and needs the member's vote.
    @Test func `a member grants votes even if it is a non-voter in its own configuration`() {
        let fleet = Fleet(4, nonVoters: [4])
        let request = VoteRequest(kind: .vote, term: 1, lastIndex: 5, lastTerm: 1)
        fleet.step(4, .message(.voteRequest(request), from: Fleet.uid(2)))
        #expect(fleet.sent.map(\.message) == [.voteReply(VoteReply(kind: .vote, term: 1, granted: true))])
    }
}
