import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine

/// Tests how `Comparison` collects and groups the checksums that one member receives.
@Suite struct ComparisonTests {
    private let uids = (1...5).map { ServerUID(high: 1, low: $0) }

    private func digest(
        _ last: LogIndex, checksum: UInt32 = 7, term: Term = 1, version: MachineVersion = 0,
        _ subject: MemberDigest.Subject = .replies
    ) -> MemberDigest {
        MemberDigest(
            address: ConsensusAddress(cluster: .none, sender: uids[0], target: uids[1]), subject: subject,
            first: LogIndex(last.rawValue - 7), last: last, term: term, version: version, checksum: checksum)
    }

    @Test func `a majority is counted among all voters, not only those that have sent a checksum`() throws {
        var comparison = Comparison()
        let now = Instant(nanoseconds: 1)
        for (member, checksum) in [(0, 7), (1, 8), (2, 8)] as [(Int, UInt32)] {
            #expect(comparison.note(digest(8, checksum: checksum), of: uids[member], at: now) == 0)
        }
        let range = comparison.open[0]
        let (all, verdict) = range.judge(voters: uids, leader: uids[0])
        #expect(all == [[uids[0]], [uids[1], uids[2]]] && verdict == .undecided)
        let (three, majority) = range.judge(voters: Array(uids.prefix(3)), leader: uids[0])
        #expect(three == [[uids[1], uids[2]], [uids[0]]] && majority == .majority)
        let (two, tie) = range.judge(voters: Array(uids.prefix(2)), leader: uids[1])
        #expect(two.first == [uids[1], uids[2]] && tie == .leader)
        #expect(range.judge(voters: Array(uids.prefix(2)), leader: nil).verdict == .undecided)
        // A non-voter's checksum does not count towards the majority.
        #expect(range.judge(voters: [uids[0], uids[1], uids[3]], leader: uids[0]).verdict == .undecided)
    }

    @Test func `only checksums of the same entries and the same version are compared`() {
        var comparison = Comparison()
        let now = Instant(nanoseconds: 1)
        #expect(comparison.note(digest(8), of: uids[0], at: now) == 0)
        #expect(comparison.note(digest(8, term: 2), of: uids[1], at: now) == nil)
        #expect(comparison.note(digest(8, version: 1), of: uids[1], at: now) == nil)
        #expect(comparison.note(digest(16), of: uids[1], at: now) == 1)
        #expect(comparison.note(digest(8, .state), of: uids[1], at: now) == 2)
        #expect(comparison.open.map(\.results.count) == [1, 1, 1])
    }

    @Test func `pending comparisons are limited separately for replies and for states`() {
        var comparison = Comparison()
        let now = Instant(nanoseconds: 1)
        _ = comparison.note(digest(8, .state), of: uids[0], at: now)
        for number in 1...16 {
            #expect(comparison.oldestIfFull(of: .replies) == nil)
            _ = comparison.note(digest(LogIndex(UInt64(number) * 8)), of: uids[0], at: now)
        }
        #expect(comparison.oldestIfFull(of: .replies) == 1 && comparison.oldestIfFull(of: .state) == nil)
    }

    @Test func `a reply checksum restarts after a gap between entries`() {
        var replies = ReplyChecksum()
        replies.begin(at: 5, 2)
        replies.add(through: 6, checksum: 9)
        replies.begin(at: 7, 3)
        #expect(replies.first == 5 && replies.checksum == 9 && replies.version == 2)
        replies.begin(at: 9, 3)
        #expect(
            replies.first == 9 && replies.checksum == 0 && replies.version == 3, "entries 7 and 8 came with a snapshot")
        replies.add(through: 10, checksum: 4)
        replies.end()
        replies.begin(at: 11, 3)
        #expect(replies.first == 11 && replies.checksum == 0)
    }
}
