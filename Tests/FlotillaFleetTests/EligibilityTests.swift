import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct EligibilityTests {
    private let plain: Eligibility.Node
    private let space = FreeCapacity.Space(freeBytes: 100, bytesWithReserve: 140, smallBytes: 1)

    init() throws { plain = Eligibility.Node(name: try NodeName("n1")) }

    @Test(arguments: [Eligibility.Resource.memory, .disk])
    func `a new member may use up to half of a node's reserve`(resource: Eligibility.Resource) {
        var node = plain
        (node.freeCapacity.memory, node.freeCapacity.disk) = (space, space)
        let verdicts = [92, 93, 120, 121].map { bytes in
            let size = MemberSize(
                memoryBytes: resource == .memory ? bytes : 0, diskBytes: resource == .disk ? bytes : 0)
            return Eligibility(for: .healing, size: size).verdict(on: node)
        }
        #expect(verdicts == [.fits, .usesReserve(resource), .usesReserve(resource), .refused(.lacks(resource))])
    }

    @Test func `a reservation shrinks as its member is copied, and expires if the member has no leader`() {
        var reservations = Reservations(timeout: .seconds(60))
        let size = MemberSize(memoryBytes: 50, diskBytes: 0)
        reservations.add(size, for: ServerUID(high: 1, low: 1), at: at(0))
        var node = plain
        (node.freeCapacity.memory, node.reserved) = (space, reservations.outstanding)
        #expect(
            Eligibility(for: .addition, size: size, share: .ordinary).verdict(on: node) == .refused(.lacks(.memory))
        )
        let outstanding = [(100, true), (159, false), (160, false)].map { second, hasLeader in
            reservations.update(at: at(second)) { _ in (MemberSize(memoryBytes: 20, diskBytes: 5), hasLeader) }
            return reservations.outstanding.memoryBytes
        }
        #expect(outstanding == [30, 30, 0])
    }

    @Test func `client requests and healing have stricter eligibility requirements than addMember`() {
        func obstacles(_ change: (inout Eligibility.Node) -> Void) -> [Eligibility.Obstacle?] {
            var node = plain
            change(&node)
            return [Eligibility.Purpose.addition, .request, .healing].map {
                Eligibility(for: $0, level: .healing, machine: ("kv", 1)).verdict(on: node).obstacle
            }
        }
        #expect(obstacles { $0.isCandidate = true } == [nil, .candidate, .candidate])
        #expect(obstacles { $0.hasDuplicateName = true } == [nil, .duplicate, .duplicate])
        #expect(obstacles { $0.isFull = true } == [nil, nil, .full])
        #expect(obstacles { $0.machines = ["tree": 0...1] } == [nil, .lacksMachine("kv", 1), .lacksMachine("kv", 1)])
        #expect(obstacles { $0.machines = ["kv": 0...0] }[0] == .oldMachine("kv", needed: 1, highest: 0))
        #expect(obstacles { $0.mark = .leaving }[0] == .marked(.leaving))
        #expect(obstacles { $0.level = .moves }[0] == .lacksLevel(.healing))
    }

    private func shortfall(_ bytes: Int, _ share: Eligibility.Share, counted: Int = 0, used: Int = 0) -> Int? {
        var node = plain
        node.freeCapacity.memory = space
        node.freeCapacity.memory?.usedBytes = used
        return Eligibility(
            for: .request, size: MemberSize(memoryBytes: bytes, diskBytes: 0),
            counted: MemberSize(memoryBytes: counted, diskBytes: 0), share: share
        ).shortfall(on: node)?.bytes
    }

    @Test func `an optional move fills a node to at most 80 percent`() {
        #expect([60, 61].map { shortfall($0, .optional, used: 100) } == [nil, 1])
    }

    @Test func `a restore leaves the reserve alone, and the space of a replaced member counts as free`() {
        #expect([92, 102].map { shortfall($0, .restore) } == [nil, 10])
        #expect([142, 143].map { shortfall($0, .restore, counted: 50) } == [nil, 1])
    }
}
