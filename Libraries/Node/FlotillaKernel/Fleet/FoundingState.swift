import FlotillaConsensus
import FlotillaFleet
import FlotillaWire

/// Tracks whether this node's fleet is founded, that is, has a fleet ID, and defines the rules that depend on that. A
/// node is in one of three states:
///
/// 1. *Waiting.* The node has started without data, and an existing fleet may be about to claim the node. The node
///    creates no cluster, and otherwise behaves as in the next state.
/// 2. *Unfounded.* The fleet has no ID and no catalogue of names. Every new fleet begins in this state, in which
///    the procedures in `Kernel+UnfoundedFleet.swift` apply.
/// 3. *Founded.* The fleet has received an ID from its first census, which creates the catalogue and requires format
///    level 2 on all nodes. This state is permanent.
struct FoundingState {
    /// The fleet IDs in the roster. There are several IDs after fleets have been joined.
    private var fleets: [FleetID] = []
    private let wait: NodeAdmission.Founding

    /// - Parameter delay: how long an empty node waits for an existing fleet.
    init(waitingFor delay: Duration, now: Instant) { wait = NodeAdmission.Founding(after: delay, now: now) }

    /// Copies the fleet IDs from the roster's summary. Called by `RosterBook` after each change of a roster row.
    mutating func update(from standing: RosterSummary) { fleets = standing.fleets }

    /// Whether the fleet has an ID. To decide on behaviour, use or add a named rule below.
    var isFounded: Bool { !fleets.isEmpty }

    // MARK: Waiting

    /// Returns why this empty node is still waiting for an existing fleet, or `nil` if the wait is over. A waiting node
    /// neither creates clusters nor becomes ready.
    func reasonToWait(with roster: Roster, at now: Instant) -> String? { wait.obstacle(with: roster, at: now) }

    // MARK: Unfounded

    /// Whether the node may adopt a fleet ID.
    var mayAdoptFleet: Bool { !isFounded }
    /// Whether a node that reconnects after its data directory was marked `replaced` clears that mark itself.
    var clearsReplacedMark: Bool { !isFounded }
    /// Whether the census that creates the catalogue must wait until every node in the `peers` setting has connected to
    /// the fleet at least once.
    var censusNeedsAllPeers: Bool { !isFounded }

    /// Whether this node adopts a fleet ID from the node with the roster `other`.
    func joinsFleet(of other: Roster) -> Bool { !isFounded && !other.fleets.isEmpty }

    // MARK: Founded

    /// Whether the catalogue determines which cluster owns a name. Otherwise ownership is determined only by asking the
    /// nodes.
    var usesCatalogue: Bool { isFounded }
    /// Whether generations in the roster determine the current data directory of a node name.
    var tracksDiskGenerations: Bool { isFounded }
    /// Whether a node can become ready without hearing from configured nodes that the fleet considers dead.
    var ignoresDeadPeers: Bool { isFounded }
    /// The format level that an unreachable node must have in order to be proposed for a member of a new cluster.
    var levelForSilentNodes: FormatLevel { isFounded ? FormatRules.levelForManagedClusters : .original }

    /// Whether this node has a fleet ID to offer to the node with the roster `other`, which has no ID.
    func offersFleet(to other: Roster) -> Bool { isFounded && other.fleets.isEmpty }

    /// Whether a node with this fleet ID belongs to another fleet.
    func isForeign(_ fleet: FleetID) -> Bool { isFounded && !fleets.contains(fleet) }
}
