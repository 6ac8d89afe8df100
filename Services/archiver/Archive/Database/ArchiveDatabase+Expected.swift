import FlotillaWire
import GRDB

/// Records which clusters exist and which have been deleted. After a restart, the archiver expects to find the clusters
/// that it saw last, even if their nodes are down.
extension ArchiveDatabase {
    /// Returns the clusters that existed when the archiver last polled the nodes.
    ///
    /// - Throws: `NameError` or `ArchiveError` if a row can't be read.
    func expectedClusters() throws -> [ClusterPage.Cluster] {
        try reader.read { db in
            try Row.fetchAll(db, sql: "SELECT clusterID, cluster, nodes FROM expected").map { row in
                let texts: [String] = row.databaseValues.compactMap(String.fromDatabaseValue)
                guard texts.count == 3, let id = ClusterID(texts[0]) else {
                    throw ArchiveError(.corrupted, "a row of the table `expected` can't be read")
                }
                let name = try ClusterName(texts[1])
                let members = try texts[2].unicodeScalars.split(separator: "\n").map {
                    ServerID(cluster: name, node: try NodeName(String($0)))
                }
                return ClusterPage.Cluster(id: id, name: name, machine: "", leader: nil, members: members)
            }
        }
    }

    /// Updates the list of expected clusters: stores the clusters in `changed`, which are new or have moved to other
    /// nodes, and removes the clusters in `gone`.
    func expect(_ changed: [ClusterView], without gone: [ClusterID]) throws {
        guard !changed.isEmpty || !gone.isEmpty else { return }
        try writeAlone(adding: changed.count * 256) { db in
            for view in changed {
                let nodes = view.nodes.map(\.description).joined(separator: "\n")
                try db.execute(
                    sql: "INSERT OR REPLACE INTO expected (clusterID, cluster, nodes) VALUES (?, ?, ?)",
                    arguments: [view.id.description, view.name.description, nodes])
                // The cluster exists, so clear any record of its deletion. An operator may have run `server shrink` on
                // a member that had not learnt of the deletion, which keeps the cluster alive.
                try db.execute(sql: "DELETE FROM deleted WHERE clusterID = ?", arguments: [view.id.description])
            }
            for id in gone {
                try db.execute(sql: "DELETE FROM expected WHERE clusterID = ?", arguments: [id.description])
            }
        }
    }

    func namesWithoutSnapshot() throws -> [String] {
        try reader.read { db in
            guard try db.tableExists("expected") else { return [] }
            return try String.fetchAll(
                db, sql: "SELECT DISTINCT cluster FROM expected WHERE cluster NOT IN (SELECT cluster FROM snapshot)")
        }
    }

    /// Records the deletion of the clusters with the given IDs. Skips clusters that have no snapshot in the archive.
    ///
    /// - Parameter time: when the deletion was detected, in nanoseconds since 1970.
    func noteDeletion(of clusters: [String], at time: Int64) throws {
        guard !clusters.isEmpty else { return }
        try writeAlone(adding: clusters.count * 128) { db in
            for cluster in clusters {
                try db.execute(
                    sql: """
                        INSERT OR IGNORE INTO deleted (clusterID, time)
                        SELECT clusterID, ?2 FROM snapshot WHERE clusterID = ?1 LIMIT 1
                        """, arguments: [cluster, time])
            }
        }
    }

    func recordedDeletion(of cluster: String) throws -> Int64? {
        try reader.read { db in
            guard try db.tableExists("deleted") else { return nil }
            return try Int64.fetchOne(
                db.cachedStatement(sql: "SELECT time FROM deleted WHERE clusterID = ?"), arguments: [cluster])
        }
    }
}
