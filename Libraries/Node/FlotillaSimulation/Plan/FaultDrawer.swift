import FlotillaWire

/// Generates the random faults for a seed. The generator first picks which kinds of faults occur and how often, and
/// then picks each fault and its time.
struct FaultDrawer {
    private typealias Maker = (inout FaultDrawer) -> Fault

    private var random: Randomness
    private let options: WorldOptions

    init(seed: UInt64, options: WorldOptions) {
        random = .of("faults", seed: seed)
        self.options = options
    }

    /// Returns the generated faults in chronological order.
    mutating func draw() -> [PlannedFault] {
        let makers = drawKinds()
        guard !makers.isEmpty else { return [] }
        let pause = random.pick([150_000_000, 500_000_000, 1_500_000_000] as [UInt64])
        var faults: [PlannedFault] = []
        var time = random.time(0...1_000_000_000)
        while time < options.activeNanoseconds, faults.count < 200 {
            let maker = random.pick(makers)
            faults.append(PlannedFault(number: faults.count, time: time, fault: maker(&self)))
            // Sometimes schedule the next fault within 2 ms of a membership change, so that changes arrive faster than
            // they can be committed.
            let isChange = ["member added", "member removed"].contains(faults[faults.count - 1].fault.kind)
            let isFast = isChange && random.chance(perMille: 500)
            time += random.time(0...(isFast ? 2_000_000 : 2 * pause))
        }
        return faults
    }

    /// Picks a random subset of the fault kinds, about half on average. A kind that is listed twice occurs twice as
    /// often.
    private mutating func drawKinds() -> [Maker] {
        let all: [Maker] = [
            { .kill($0.target(), downFor: $0.short()) },
            { .powerLoss($0.target(), downFor: $0.short()) },
            { .powerLossOfAll(downFor: $0.short()) },
            { .restart($0.target(), downFor: $0.short()) },
            { .pause($0.target(), for: $0.short()) },
            { .partition($0.split(), for: $0.short()) },
            { .partition($0.mesh(), for: $0.short()) },
            { .oneWay($0.target(), hearsNobody: $0.coin(), for: $0.short()) },
            { .reset($0.node(), $0.node()) },
            { .slowLink(from: $0.node(), to: $0.node(), by: $0.random.time(1_000_000...400_000_000), for: $0.short()) },
            { .wallJump($0.node(), by: $0.upToAnHour()) },
            { .wallLapse($0.node(), by: $0.upToAnHour(), for: $0.short()) },
            { .clockRate($0.node(), UInt64($0.random.number(500...2_000)), for: 2 * $0.short()) },
            { .slowDisk($0.target(), factor: UInt64($0.random.number(5...200)), for: $0.short()) },
            { .stalledDisk($0.target(), for: $0.short()) },
            { .fullDisk($0.node(), for: 2 * $0.short()) },
            { .failedSync($0.target(), marksClean: $0.coin()) },
            { .failedWrite($0.target()) },
            { .failedRead($0.node()) },
            { .rot($0.node(), $0.random.pick(Fault.Rot.common)) },
            { .wipe($0.node()) },
            { .transfer(cluster: $0.cluster(), to: $0.node()) },
            { .election(cluster: $0.cluster(), at: $0.node()) },
            { .addMember(cluster: $0.cluster(), on: $0.node(), $0.role()) },
            { .removeMember(cluster: $0.cluster(), on: $0.node()) },
            { .moveMember(cluster: $0.cluster(), member: $0.node(), to: $0.node()) },
            { .stopServer(cluster: $0.cluster(), on: $0.target(), for: $0.short()) },
            { .cutOff($0.target(), for: $0.short()) },
            { .ambush($0.target(), .term, losesPower: $0.coin(), downFor: $0.short()) },
            { .ambush($0.target(), $0.random.pick(Fault.Moment.allCases), losesPower: $0.coin(), downFor: $0.short()) },
        ]
        if random.chance(perMille: 30) { return [] }
        let share = random.pick([250, 500, 800])
        return all.filter { _ in random.chance(perMille: share) }
    }

    private mutating func node() -> Int { random.number(0...(options.nodes - 1)) }
    private mutating func cluster() -> Int { random.number(0...(options.clusters.count - 1)) }
    private mutating func coin() -> Bool { random.chance(perMille: 500) }

    private mutating func target() -> Fault.Target { coin() ? .leader(cluster()) : .node(node()) }

    /// A random duration of up to five seconds.
    private mutating func short() -> UInt64 {
        random.time(0...random.pick([20_000_000, 400_000_000, 1_500_000_000, 5_000_000_000]))
    }

    /// A random clock jump, forward or back.
    private mutating func upToAnHour() -> Int64 { Int64(random.number(-3_600...3_600)) * 1_000_000_000 }

    private mutating func role() -> MemberRole {
        random.pick([.voter, .nonVoter, .promotable(target: .zero), .promotable(target: .zero)])
    }

    /// Returns the directions to block for a partition into two sides. Sometimes one node still reaches both.
    private mutating func split() -> [[Int]] {
        let side = (0..<options.nodes).map { _ in coin() }
        let bridge = random.chance(perMille: 300) ? node() : -1
        var blocked: [[Int]] = []
        for from in 0..<options.nodes {
            for to in 0..<options.nodes where side[from] != side[to] && from != bridge && to != bridge {
                blocked.append([from, to])
            }
        }
        return blocked
    }

    /// Returns a random set of directions to block.
    private mutating func mesh() -> [[Int]] {
        let share = random.pick([150, 400])
        var blocked: [[Int]] = []
        for from in 0..<options.nodes {
            for to in 0..<options.nodes where from != to && random.chance(perMille: share) {
                blocked.append([from, to])
            }
        }
        return blocked
    }
}
