/// A scripted scenario that runs on its own cluster after all faults are healed. Scenarios cover situations that random
/// faults would rarely produce. The details and the timing are drawn from the seed.
package struct Scenario: Equatable, Sendable {
    /// The available scenarios. Each raw value describes its scenario.
    package enum Kind: String, Equatable, Sendable, CaseIterable {
        case refusedVoter = "a voter is added where its node refuses"
        case abandonedStart = "a start is asked for at two nodes, of which one is cut off"
        case olderCode = "some nodes stay behind newer code"
        case lonelyRepair = "an entry is damaged that only a member has that is down"
        case oldQuestion = "leaders change while questions are on their way"
        case copy = "a cluster is copied"
        case replacement = "a restore replaces a cluster, and is interrupted"
        case survivor = "a member is left alone"
        case laggard = "a member is brought up while its node is in trouble"
        case corruption = "members lose files one after the other"
        case crashes = "a node is cut off in its writes again and again"
        case carriedValues = "values that a snapshot needs are written into the log again and again"
        case lateVotes = "everybody campaigns while votes are late"
        case lateRead = "a leader reads for seconds what is overwritten meanwhile"
        case fullDisk = "the disk of a leader is full, and then all disks"
        case errantMachine = "the machine of a member errs"
        case locks = "processes take locks from each other"
        case lostTransfer = "a member is cut off while it takes the lead"
        case deletion = "a cluster is deleted while members are away for weeks, and its name is used again"
        case outlivedEnd = "a member goes on alone that has not heard of its cluster's end"
        case manyDeletions = "more clusters are deleted than nodes remember"
        case forgottenNode = "a node is gone for good, and comes back"
        case movedNodes = "two nodes get other addresses at the same time"
        case longBookkeeping = "what each log file repeats is longer than a file"
        case oldDisks = "nodes come back with old copies of their disks, or with empty ones"
        case stalledDisk = "the disk of a follower stands still, and then that of its leader"
        case lateFlush = "a member writes for seconds into segments what is overwritten meanwhile"
        case rivals = "members go on alone without knowing of each other, and one history is kept"
        case handovers = "a machine has effects while its leader hands over"
        case coveredRepair = "a segment is damaged of which a snapshot covers the beginning"
        case lostChange = "a partitioned leader changes the members"
        case unreadableTail = "a leader can't read an uncommitted entry that no other member has"
        case keptData = "a cluster is deleted, and what its nodes keep of it is read"
        case lostValue = "a value is damaged on all members, and then written again"
        case badSector = "a value lies in a sector that one member can't read"
        case approvals = "a new version of a machine waits for an operator's approval"
        case memberEffects = "a machine has effects on each of its members"
        case lostRights = "a client loses its rights while it is connected"
        case ownReads = "applications read the machines of their own nodes while the leader changes"
        case mistakes = "an operator asks for what makes no sense"
        case consumers = "consumers share a queue while nodes stand still"
        case backlog = "a queue keeps its groups and bodies while members fail and catch up"
        case vainCommands = "commands are given up, skipped and overwritten"
        case newerCode = "a node's code can't run its cluster's version any more"
        case administrators = "two administrators change the members while nodes are down"
        case secondMember = "the only member has a damaged entry, and gets a second member"
        case lateMember = "members are deleted while others can't hear of it"
        case emptyNode = "a node comes back empty, and its member is replaced"
        case rivalStarts = "several clusters of one name are started at the same time"
        case moves = "two operators move members while leaders crash and members are lost"
        case decommission = "a node is decommissioned"
        case corruptedMembers = "members are damaged whose votes are needed"
        case stoppedMembers = "a cluster is deleted while members are stopped"
        case secondFleet = "a node of another fleet has the name and the address of a known one"
        case churn = "values are overwritten and deleted beside a member that is full, slow or gone"
        case tree = "a tree has transactions, watches and leases while leaders change and clocks jump"
        case fullLinks = "many clusters fill the links, and a node returns that has missed a burst"
        case longCommand = "a command takes seconds to cross a link"
        case queryFlood = "clients flood a cluster with slow queries, and one stops reading"
        case fullMemory = "clusters fill the memory of unequal nodes, and delete data"
        case diskReserve = "clusters fill the disks, and delete data"
        case starvedMembers = "clusters outgrow the disk or the memory of one node, and delete data"
        case healing = "a fleet grows from one node, loses disks, nodes and zones, and heals by itself"
        case fleetFaults = "a fleet of unequal nodes heals under random faults"

        /// The name of the kind on the command line.
        package var name: String { "\(self)" }
    }

    package var kind: Kind
    /// The seed for the scenario's random details and timing.
    package var seed: UInt64

    /// The basic scenarios. Those that depend on lucky timing are listed several times, so that they are picked more
    /// often.
    private static let kinds: [Kind] =
        [
            .refusedVoter, .abandonedStart, .olderCode, .lonelyRepair, .oldQuestion, .copy, .survivor, .laggard,
            .corruption, .crashes, .lateVotes, .lateRead, .fullDisk, .errantMachine,
        ] + [Kind](repeating: .crashes, count: 7) + [Kind](repeating: .laggard, count: 4)
        + [.lateRead, .lateRead, .oldQuestion]

    /// Scenarios about operator actions over weeks of simulated time. Most of them take nodes offline, so they run
    /// after the basic scenarios.
    private static let kindsForOperators: [Kind] = [
        .deletion, .deletion, .deletion, .outlivedEnd, .manyDeletions, .forgottenNode, .movedNodes, .longBookkeeping,
        .oldDisks,
    ]

    /// Scenarios with slow disks and long logs. The quick scenarios are listed twice, so that they are picked more
    /// often.
    private static let kindsForDisks: [Kind] = [.lateFlush, .stalledDisk, .longBookkeeping, .lateFlush, .stalledDisk]

    /// Scenarios for features that random faults never exercise. They do not depend on lucky timing, so few simulations
    /// run them.
    private static let kindsForFeatures: [Kind] = [.keptData, .approvals, .memberEffects, .ownReads, .mistakes]

    /// Scenarios for client sessions and state machine upgrades.
    private static let kindsForClients: [Kind] = [.consumers, .consumers, .vainCommands, .vainCommands, .newerCode]

    /// Scenarios for membership changes.
    private static let kindsForMembers: [Kind] = [
        .administrators, .administrators, .secondMember, .lateMember, .emptyNode,
    ]

    /// Scenarios for the rules on cluster names, members and nodes. Those that depend on lucky timing are listed twice.
    private static let kindsForFleets: [Kind] = [
        .rivalStarts, .rivalStarts, .moves, .moves, .decommission, .corruptedMembers, .corruptedMembers,
        .stoppedMembers,
        .secondFleet, .forgottenNode,
    ]

    /// Scenarios that test behaviour under heavy load or at capacity limits. Each needs a dedicated simulation.
    static let kindsOfLoad: [Kind] = kindsOfRates + kindsOfCapacity
    private static let kindsOfRates: [Kind] = [.fullLinks, .longCommand, .queryFlood]
    static let kindsOfCapacity: [Kind] = [.fullMemory, .fullMemory, .diskReserve, .starvedMembers]

    /// Returns the load scenario to which this seed's simulation is dedicated, or `nil` for most seeds.
    static func drawKindOfLoad(seed: UInt64, only kind: Kind?) -> Kind? {
        if let kind { return kindsOfLoad.contains(kind) ? kind : nil }
        var random = Randomness.of("trial of load", seed: seed)
        return (draw(from: kindsOfRates, perMille: 60, &random) + draw(from: kindsOfCapacity, perMille: 40, &random))
            .first?
            .kind
    }

    /// Returns the healing scenario to which this seed's simulation is dedicated, or `nil` for most seeds.
    static func drawKindOfHealing(seed: UInt64, only kind: Kind?) -> Kind? {
        if let kind { return [.healing, .fleetFaults].contains(kind) ? kind : nil }
        var random = Randomness.of("trial of healing", seed: seed)
        return draw(from: [.healing, .fleetFaults, .fleetFaults], perMille: 90, &random).first?.kind
    }

    /// Picks the basic scenarios for a seed. If `count` is 1, a little over half of all simulations get a scenario.
    /// Simulations that mainly run scenarios pass a higher count, and always get that many.
    ///
    /// - Parameter kind: The only kind to pick, which every simulation then gets, or `nil` for any kind.
    static func draw(seed: UInt64, nodes: Int, count: Int, only kind: Kind?) -> [Scenario] {
        var random = Randomness.of("trial", seed: seed)
        guard count > 1 || random.chance(perMille: 560) || kind != nil else { return [] }
        return (0..<count).map { _ in Scenario(kind: kind ?? random.pick(kinds), seed: random.bits()) }
    }

    /// Picks the scenarios that run after the basic scenarios. Each group of kinds has its own random generator, and
    /// adds one scenario to some of the simulations.
    static func drawMore(seed: UInt64) -> [Scenario] {
        var random = Randomness.of("trial of disks", seed: seed)
        let forDisks = draw(from: kindsForDisks, perMille: 130, &random)
        random = Randomness.of("trial of operators", seed: seed)
        let forOperators = draw(from: kindsForOperators, perMille: 180, &random)
        random = Randomness.of("trial of locks", seed: seed)
        let forLocks = draw(from: [.locks], perMille: 100, &random)
        random = Randomness.of("trial of transfers", seed: seed)
        let forTransfers = draw(from: [.lostTransfer], perMille: 60, &random)
        random = Randomness.of("trial of rivals", seed: seed)
        let forRivals = draw(from: [.rivals], perMille: 80, &random)
        random = Randomness.of("trial of handovers", seed: seed)
        let forHandovers = draw(from: [.handovers], perMille: 60, &random)
        random = Randomness.of("trial of repairs", seed: seed)
        let forRepairs = draw(from: [.coveredRepair, .lostValue, .badSector], perMille: 120, &random)
        random = Randomness.of("trial of features", seed: seed)
        let forFeatures = draw(from: kindsForFeatures, perMille: 120, &random)
        random = Randomness.of("trial of clients", seed: seed)
        let forClients = draw(from: kindsForClients, perMille: 140, &random)
        random = Randomness.of("trial of members", seed: seed)
        let forMembers = draw(from: kindsForMembers, perMille: 200, &random)
        random = Randomness.of("trial of carried values", seed: seed)
        let forCarrying = draw(from: [.carriedValues], perMille: 40, &random)
        random = Randomness.of("trial of fleets", seed: seed)
        let forFleets = draw(from: kindsForFleets, perMille: 450, &random)
        random = Randomness.of("trial of churn", seed: seed)
        let forChurn = draw(from: [.churn], perMille: 80, &random)
        random = Randomness.of("trial of trees", seed: seed)
        let forTrees = draw(from: [.tree], perMille: 120, &random)
        random = Randomness.of("trial of restores", seed: seed)
        let forRestores = draw(from: [.replacement], perMille: 150, &random)
        random = Randomness.of("trial of backlogs", seed: seed)
        let forBacklogs = draw(from: [.backlog], perMille: 100, &random)
        random = Randomness.of("uncommitted entries", seed: seed)
        let forUncommitted = draw(from: [.lostChange, .unreadableTail], perMille: 60, &random)
        return [
            forTrees, forChurn, forCarrying, forClients, forMembers, forHandovers, forRepairs, forDisks, forOperators,
            forLocks,
            forTransfers, forRivals, forFeatures, forFleets, forRestores, forBacklogs, forUncommitted,
        ].flatMap(\.self)
    }

    /// Returns the `lostRights` scenario for one seed in ten. Called only for simulations that have an access file.
    static func drawForRights(seed: UInt64) -> [Scenario] {
        var random = Randomness.of("trial of rights", seed: seed)
        return draw(from: [.lostRights], perMille: 100, &random)
    }

    private static func draw(from kinds: [Kind], perMille: Int, _ random: inout Randomness) -> [Scenario] {
        guard random.chance(perMille: perMille) else { return [] }
        return [Scenario(kind: random.pick(kinds), seed: random.bits())]
    }
}

extension Scenario: CustomStringConvertible {
    /// A one-line description of the scenario.
    package var description: String { kind.rawValue }
}
