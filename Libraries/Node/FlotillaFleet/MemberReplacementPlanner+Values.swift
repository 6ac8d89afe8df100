import FlotillaWire

/// The input and the output of the planner.
extension MemberReplacementPlanner {
    /// One disk of the fleet. It contains no measurements, because each change makes all leaders plan again.
    package struct Node: Equatable, Sendable {
        package var name: NodeName
        package var zone: String
        package var health: DeadNodeDetector.Health
        package var willingness = Willingness.willing
        /// Whether it is eligible for a member that needs no capacity and no particular state machine.
        package var takesMembers = true
        /// Whether an operator takes it out of the fleet.
        package var isRetired = false
        /// Whether it was written off in favour of another disk of the same name.
        package var isReplaced = false

        package init(name: NodeName, zone: String, health: DeadNodeDetector.Health) {
            self.name = name
            self.zone = zone
            self.health = health
        }
    }

    /// A cluster as its leader sees it.
    package struct Cluster: Sendable {
        package var name: ClusterName
        package var configuration: ClusterConfiguration
        package var leader: ServerUID
        /// The members that the leader does not reach.
        package var absent: Set<ServerUID> = []
        /// The members that have lately said that they can't lead.
        package var declining: Set<ServerUID> = []
        /// New members that were refused or have long made no progress, with the reasons.
        package var stalled: [ServerUID: String] = [:]
        /// Whether each node may take a member. A node without an entry may.
        package var verdicts: [NodeID: Eligibility.Verdict] = [:]
        /// The nodes to which a copy has failed lately, with the reasons.
        package var avoided: [NodeID: String] = [:]

        package init(name: ClusterName, configuration: ClusterConfiguration, leader: ServerUID) {
            self.name = name
            self.configuration = configuration
            self.leader = leader
        }
    }

    package enum Step: Equatable, Sendable {
        /// Adds a learner that is to vote.
        case add(NodeName)
        case move(Member, to: NodeName)
        case remove(Member)
    }

    package enum Decision: Equatable, Sendable {
        case take(Step, reason: String)
        case wait(reason: String)
        /// A step is due, but no node accepts the member yet. That can change while the fleet and the cluster stay the same.
        case blocked(reason: String)
        /// The members are as they should be.
        case rest

        var step: Step? { if case .take(let step, _) = self { step } else { nil } }
        var isBlocked: Bool { if case .blocked = self { true } else { false } }
    }
}
