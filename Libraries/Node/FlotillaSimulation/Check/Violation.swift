/// A breach of a rule that must always hold.
package struct Violation: Error, Equatable, Sendable, CustomStringConvertible {
    /// The rules that the simulation checks.
    package enum Rule: String, Sendable, CaseIterable {
        case electionSafety = "election safety"
        case logMatching = "log matching"
        case leaderCompleteness = "leader completeness"
        case stateMachineSafety = "state machine safety"
        case committedIsFinal = "what is committed stays"
        case monotonic = "terms and commit indexes never fall"
        case entryTime = "the time of a log"
        case promise = "a promise to another server is kept across a crash"
        case durability = "what was acknowledged is there"
        case linearizability = "linearizability"
        case liveness = "liveness"
        case recovery = "recovery"
        case invariant = "an invariant of the consensus core"
        case kernel = "the kernel"
        case client = "the client protocol"
        case mutualExclusion = "mutual exclusion"
        case lease = "a session lives as long as its client was told"
        case uniqueName = "one name is one cluster"
        case clusterSize = "a move or a repair keeps the size"
        case corruptedVoter = "a damaged server votes until it is removed"
        case finalAnswer = "what is reported as gone stays gone"
        case forgottenNode = "a forgotten node serves nothing"
        case separateFleets = "two fleets stay apart"
        case serializable = "transactions are serializable"
        case watch = "a watch has each change once and in order"
        case earlyExpiry = "no lease ends early"
        case bound = "disk and memory have a bound"
        case wayOut = "deleting makes room"
        case sharedLink = "clusters share a link"
        case sharedLoop = "clusters share the event loop"
        case calmUnderLoad = "load causes no election"
        case creation = "create works while a minority is down"
        case oneDisk = "one name is one disk"
        case healing = "a managed cluster heals and comes to rest"
        case pinned = "a pinned cluster stays on its nodes"
        case safeMove = "a move adds no risk"
        case readiness = "a ready node has its votes"
        case firstVersion = "a new cluster runs the fleet's version"
        case freshNumbers = "no number is used twice"
        case justifiedMove = "a move has a cause and spares reserves"
        case candidateDisk = "a candidate disk does not act for its name"
        case trueShortage = "a shortage is reported truthfully"
        case ownHistory = "deletions and removals reach their history"
        case oneFleet = "an empty node rejoins its fleet and becomes ready"
        case noFalseAllClear = "health fails when clients fail"
        case noFalseAlarm = "health succeeds when clients succeed"
        case safeStop = "an approved stop keeps clusters writable"
        case safeRemoval = "a removal keeps a cluster writable"
        case sparedClusters = "a restore or an optional move leaves capacity for other clusters"
        case replacement = "a restore has happened or has changed nothing"
        case hiddenMessage = "a hidden message is not delivered"
        case groupOrder = "a group is delivered in order"
        case copyLimit = "a node makes at most four copies at a time"
    }

    package var rule: Rule
    /// A readable description of what happened.
    package var text: String

    package init(_ rule: Rule, _ text: String) {
        self.rule = rule
        self.text = text
    }

    /// The name of the violated rule, followed by the description of the violation.
    package var description: String { "\(rule.rawValue): \(text)" }
}
