import FlotillaWire

extension Eligibility {
    /// A reason why a node cannot host a new member.
    package enum Obstacle: Equatable, Sendable {
        case candidate
        case marked(NodeMark)
        case lacksLevel(FormatLevel)
        case awaitsLevel(FormatLevel)
        case oldMachine(String, needed: MachineVersion, highest: MachineVersion)
        case lacksMachine(String, MachineVersion)
        case awaitsMachine(String)
        case duplicate
        case lacks(Resource)
        case crowded(Resource)
        case full

        /// Whether the obstacle normally disappears quickly on a node that has just been given a replacement data
        /// directory.
        var isTransient: Bool {
            switch self {
            case .candidate, .awaitsLevel, .awaitsMachine, .full: true
            default: false
            }
        }

        package func error(on node: NodeName) -> FlotillaError {
            switch self {
            // Use `unreachable`, because that error code makes clients retry the request, on another node if possible.
            case .awaitsLevel: FlotillaError(.unreachable, reason(on: node))
            case .lacksLevel, .oldMachine: FlotillaError(.clusterChangeNotPermitted, reason(on: node))
            default: FlotillaError(.refused, reason(on: node))
            }
        }

        package func reason(on node: NodeName) -> String {
            switch self {
            case .candidate:
                "node \(node) is running without the data directory that the fleet expects (mount that directory, or "
                    + "run: \(command: "flotilla node rebuild \(node)"))"
            case .marked(let mark):
                "node \(node) is \(mark), and does not accept new members"
                    + (mark <= .empty
                        ? " (undo that with: \(command: "flotilla node decommission \(node) --cancel"))" : "")
            case .lacksLevel(let level):
                "the cluster has format level \(level), which node \(node) lacks: upgrade all nodes, and finish the "
                    + "upgrade (flotilla upgrade finish)"
            case .awaitsLevel(let level): "node \(node) has not switched to format level \(level) yet"
            case .oldMachine(let name, let needed, let highest):
                "the cluster runs version \(needed) of the state machine \(name), and node \(node) has only version "
                    + "\(highest): upgrade that node first"
            case .lacksMachine(let name, let version):
                "node \(node) lacks version \(version) of the state machine \(name)"
            case .awaitsMachine(let name): "node \(node) has not reported the state machine \(name)"
            case .duplicate: "node \(node) already has another cluster of this name"
            case .lacks(.memory): "node \(node) has too little memory for the member (memory-max-bytes)"
            case .lacks(.disk): "node \(node) has too little disk space for the member"
            case .crowded(let resource):
                "node \(node) would use more than 80% of its \(resource == .memory ? "memory" : "disk space") for data"
            case .full: "node \(node) has no memory or write-ahead log space for more log entries"
            }
        }
    }
}
