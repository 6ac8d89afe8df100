import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Scenarios that corrupt a value which is stored in a segment and to which a snapshot refers.
extension World {
    /// Corrupts a value to which a snapshot refers, on all three members. No member may answer a query with a wrong
    /// value. The cluster must keep its members and all other values, accept commands, and be healthy again once the
    /// value is overwritten.
    func tryLostValue(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        guard let cluster = startStoreInSegments(on: members, scenarioClient, &random) else { return false }
        guard let lost = lastValue(of: cluster) else { return true }
        let uids = Set(servers(of: cluster).map(\.server.uid))
        report.count("values that were damaged on all members")
        for (host, path, offset) in lost.places {
            computers[host].kill("killed")
            computers[host].isCorrupted = true
            computers[host].disk.flipBit(path, offset: offset, bit: 0)
            computers[host].startSoon(after: random.time(0...500_000_000))
        }
        guard serve(members) else { return false }
        // Query for up to 25 seconds, which is often longer than members try to repair an entry from each other before
        // they give up.
        for _ in 0..<random.pick([1, 12, 25, 25]) {
            let asked = servers(of: cluster).map {
                scenarioClient.value(ofKey: lost.key, in: $1.uid, on: $0, .consistent)
            }
            wait(1_000_000_000)
            if asked.contains(where: {
                scenarioClient.answer($0) != nil && scenarioClient.writer(ofValue: $0) != lost.writer
            }
            ) {
                fail(.durability, "a query for a value that is damaged on all members gets another answer")
            }
        }
        if Set(servers(of: cluster).map(\.server.uid)) != uids {
            fail(.durability, "a member is given up for a value that no other has either: \(state(of: cluster))")
        }
        guard write(2 * ScenarioClient.keys, to: cluster, from: scenarioClient), areWhole(cluster, scenarioClient),
            end(cluster, scenarioClient), isGone(cluster)
        else { return false }
        for host in members { computers[host].isCorrupted = false }
        return true
    }

    /// Makes the sector that holds a value unreadable on one member's disk. That member must fetch the value from the
    /// other members.
    func tryBadSector(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        guard let cluster = startStoreInSegments(on: Array(nodes.prefix(3)), scenarioClient, &random) else {
            return false
        }
        guard let (host, path, offset) = lastValue(of: cluster).map({ random.pick($0.places) }) else { return true }
        computers[host].isCorrupted = true
        computers[host].disk.spoilSector(of: path, at: offset)
        guard areWhole(cluster, scenarioClient), end(cluster, scenarioClient), isGone(cluster) else { return false }
        computers[host].isCorrupted = false
        return true
    }

    /// Starts a key-value cluster, and makes its members take snapshots and flush their values to segments.
    private func startStoreInSegments(
        on members: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> ClusterID? {
        let request = startRequest(&random, machine: "kv", on: members)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: members[0]),
            write(2 * ScenarioClient.keys, to: cluster, from: scenarioClient),
            areWhole(cluster, scenarioClient)
        else { return nil }
        takeSnapshots(of: cluster, scenarioClient)
        guard let neighbour = fillLogs(of: members, scenarioClient), end(neighbour, scenarioClient), isGone(neighbour)
        else {
            return nil
        }
        _ = advance(for: 3_000_000_000) { self.lastValue(of: cluster) != nil }
        return cluster
    }

    /// A value, and the position of its last byte on each member's disk.
    private struct StoredValue {
        /// The request number of the `ScenarioClient` command that wrote the value.
        var writer: UInt64
        var places: [(host: Int, path: String, offset: Int)]

        var key: Int { Int(writer % UInt64(ScenarioClient.keys)) }
    }

    /// Returns the location of the most recently written value. Returns `nil` unless, on all three members, the value
    /// is the last log entry, is stored in a segment, and is covered by a snapshot.
    private func lastValue(of cluster: ClusterID) -> StoredValue? {
        var value = StoredValue(writer: 0, places: [])
        for (host, server) in servers(of: cluster) {
            let (disk, index) = (computers[host].disk, server.core.lastIndex)
            guard server.log.floor?.index == index, let segment = server.log.segments.lookUp(index),
                let entry = StoredEntries(disk: disk).entry(of: server.log.segments, at: index),
                let writer = ScenarioClient.writer(ofEntry: entry)
            else { return nil }
            let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
            let path = "\(directory)/\(SegmentFormat.fileName(segment.number))"
            value.writer = writer
            value.places.append((host, path, SegmentFormat.entriesOffset + segment.entryBytes - 1))
        }
        return value.places.count == 3 ? value : nil
    }
}
