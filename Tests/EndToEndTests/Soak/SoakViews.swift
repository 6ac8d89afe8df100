/// The parts of the programs' JSON output that the soak test reads.
enum SoakViews {
    /// What `cluster start` prints.
    struct Started: Decodable {
        /// The cluster ID.
        let cluster: String
    }

    /// A row of `cluster list`.
    struct Cluster: Decodable {
        let id: String
        let name: String
        let leader: String?
    }

    /// What `member list` prints.
    struct Members: Decodable, CustomStringConvertible {
        struct Member: Decodable {
            let id: String
            let node: String
            let uid: String
            let role: String
            /// The member that this member replaces in an ongoing move.
            let replaces: String?
        }

        let leader: String
        let term: UInt64
        let members: [Member]

        /// The number of moves in progress, which are those whose old and new members are both listed.
        var openMoves: Int { members.count { new in members.contains { $0.id == new.replaces } } }
        var size: Int { members.count - openMoves }
        /// Whether no membership change is in progress.
        var isSettled: Bool { openMoves == 0 && members.allSatisfy { $0.role == "voter" } }

        func member(on node: String) -> Member? { members.first { $0.node == node } }

        var description: String {
            let list = members.map { "\($0.id) \($0.role)\($0.replaces.map { " for \($0)" } ?? "")" }
            return "\(list.joined(separator: ", ")); \(leader) leads in term \(term)"
        }
    }

    /// A row of `node status`.
    struct Node: Decodable {
        let name: String
        let up: Bool
        let missing: Int
        /// The node's decommissioning state; `nil` if the programs are from release 0.2.
        let mark: String?
    }

    /// What `flotilla-archiver restore` prints.
    struct Restored: Decodable {
        /// The index of the last entry that was restored from the source cluster.
        let index: UInt64
    }

    /// A row of `flotilla-archiver list`.
    struct Snapshot: Decodable {
        let cluster: String
        let index: UInt64
        let reachesIndex: UInt64
        /// The time until which the backup is complete; `nil` if the programs are from release 0.2.
        let coversUntil: String?
    }
}
