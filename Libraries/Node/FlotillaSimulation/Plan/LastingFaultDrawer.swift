import FlotillaWire

/// Generates the long-lasting faults for a seed: delays of seconds, intermittent failures, and nodes with missing or
/// old state machines.
///
/// These faults are added to those of `FaultDrawer`, and use a separate random generator. When they overlap, operations
/// outlast timeouts, so that a response, a disk read or a storage job can finish in a later term than it began in.
struct LastingFaultDrawer {
    private typealias Maker = (inout LastingFaultDrawer) -> Fault

    /// The number of the first long-lasting fault. `FaultDrawer` uses lower numbers, so neither generator changes the
    /// other's numbering.
    static let firstNumber = 1_000

    private var random: Randomness
    private let options: WorldOptions

    init(seed: UInt64, options: WorldOptions) {
        random = .of("hardships", seed: seed)
        self.options = options
    }

    /// Returns the generated faults in chronological order.
    mutating func draw() -> [PlannedFault] {
        let makers = drawKinds()
        guard !makers.isEmpty else { return [] }
        let pause = random.pick([700_000_000, 2_000_000_000, 5_000_000_000] as [UInt64])
        var faults: [PlannedFault] = []
        var time = random.time(0...pause)
        while time < options.activeNanoseconds, faults.count < 40 {
            let maker = random.pick(makers)
            faults.append(PlannedFault(number: Self.firstNumber + faults.count, time: time, fault: maker(&self)))
            time += random.time(0...2 * pause)
        }
        return faults
    }

    /// Picks the kinds of long-lasting faults: none in 40% of simulations, and about a third of all kinds in the rest.
    private mutating func drawKinds() -> [Maker] {
        let all: [Maker] = [
            { .lateLink(from: $0.node(), to: $0.node(), upTo: $0.upToSeconds(), for: $0.long()) },
            { .lateFiles($0.target(), perMille: $0.share(), upTo: $0.upToSeconds(), for: $0.long()) },
            { .lateFiles($0.target(), perMille: $0.share(), upTo: $0.upToSeconds(), for: $0.long()) },
            { .refusedReads($0.target(), perMille: $0.share(), for: $0.long()) },
            { .fullMoments($0.target(), perMille: $0.share(), for: $0.long()) },
            { .fullServers($0.target(), for: $0.long()) },
            { .restlessness(cluster: $0.cluster(), every: $0.random.pick([50_000_000, 400_000_000]), for: $0.long()) },
            { .absentMachine(cluster: $0.cluster(), on: $0.node(), for: $0.long()) },
            { .oldCode($0.node(), for: $0.long()) },
            { .rot($0.node(), .badSector) },
            { .rot($0.node(), .lostSegment) },
        ]
        guard random.chance(perMille: 600) else { return [] }
        let share = random.pick([150, 350, 600])
        return all.filter { _ in random.chance(perMille: share) }
    }

    private mutating func node() -> Int { random.number(0...(options.nodes - 1)) }
    private mutating func cluster() -> Int { random.number(0...(options.clusters.count - 1)) }

    private mutating func target() -> Fault.Target {
        random.chance(perMille: 500) ? .leader(cluster()) : .node(node())
    }

    /// Returns a random probability, per thousand, with which a fault affects each operation.
    private mutating func share() -> Int { random.pick([5, 50, 200, 400]) }

    private mutating func upToSeconds() -> UInt64 {
        random.pick([100_000_000, 1_000_000_000, 4_000_000_000])
    }

    /// Returns a random duration between half a second and 30 seconds. The longest durations outlast the fault phase.
    private mutating func long() -> UInt64 {
        random.time(500_000_000...random.pick([2_000_000_000, 8_000_000_000, 30_000_000_000]))
    }
}
