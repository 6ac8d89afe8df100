import FlotillaKernel
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario that checks the bounds on disk and memory use while values are overwritten and deleted.
extension World {
    /// The number of large values that are stored and then deleted. Two small values are stored with each large value,
    /// and are not deleted.
    private static var jobs: Int { 300 }
    /// How many values are overwritten in a quarter of a second.
    private static var pace: Int { 20 }

    /// Overwrites values while one member cannot keep up, and then deletes large values. The files of the healthy
    /// members and the memory of all members must stay within their bounds throughout. Idle members must reclaim disk
    /// space.
    func tryChurn(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: "kv", on: members)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: members[0]), write(Self.pace, to: cluster, from: scenarioClient),
            areWhole(cluster, scenarioClient), overwrite(cluster, beside: members, scenarioClient, &random),
            areWhole(cluster, scenarioClient), storeAndDelete(in: cluster, scenarioClient),
            areWhole(cluster, scenarioClient)
        else { return false }
        // Allow for the overhead of small segments, because a member leaves up to eight of them unmerged.
        let fixed = plan.options.snapshotBytes / 1_024 + 9 * (SegmentFormat.entriesOffset + 512)
        let bound = fixed + 3 * liveBytes(large: ScenarioClient.keys, small: 2 * Self.jobs)
        let isSmall = advance(for: Self.healLimit) { [self] in
            servers(of: cluster).allSatisfy { fileBytes(of: $0.server, on: $0.host) <= bound }
        }
        if !isSmall { checkFiles(of: cluster, on: members, bound: bound, "when it is idle") }
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    private func overwrite(
        _ cluster: ClusterID, beside members: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Bool {
        let (weak, healthy) = (members[2], Array(members.prefix(2)))
        let trouble = random.pick(["full", "slow", "gone"])
        note("n\(weak + 1) is \(trouble)")
        computers[weak].disk.troubles.isFull = trouble == "full"
        if trouble != "full" { cut(weak, from: healthy) }
        defer {
            computers[weak].disk.troubles = FileTroubles()
            if trouble == "gone" { join(weak, with: healthy) }
        }
        // The bound allows for two snapshot cycles, entries retained for lagging members, the write-ahead log files,
        // and three seconds of writes until the periodic checks react.
        let options = plan.options
        let fixed =
            8 * options.snapshotBytes + 2 * options.logTailBytes + (options.logFilesBehind + 1) * options.walFileBytes
            + 12 * Self.pace * ScenarioClient.longBytes
        for step in 0..<120 {
            // Reconnect the slow member now that it lags far enough to need a snapshot.
            if step == 8, trouble == "slow" {
                computers[weak].disk.troubles.lateOperations = 1_000
                computers[weak].disk.troubles.lateness = 4_000_000_000
                join(weak, with: healthy)
            }
            guard write(Self.pace, to: cluster, from: scenarioClient) else { return false }
            wait(250_000_000)
            let bound = fixed + 3 * liveBytes(large: ScenarioClient.keys, small: 0)
            checkFiles(of: cluster, on: healthy, bound: bound, "beside a member that is \(trouble)")
            members.forEach(checkMemory)
        }
        return true
    }

    private func storeAndDelete(in cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        let areStored = submit(3 * Self.jobs, to: cluster, from: scenarioClient) { number, server, host in
            let value = ByteBuffer(repeating: 0x2e, count: number.isMultiple(of: 3) ? ScenarioClient.longBytes : 0)
            let put = KeyValue.Command.put(KeyValue.Key("job\(number)"), value, ifIndex: nil)
            return scenarioClient.submit(put, to: server.uid, on: host)
        }
        return areStored
            && submit(Self.jobs, to: cluster, from: scenarioClient) { number, server, host in
                scenarioClient.submit(
                    KeyValue.Command.delete(KeyValue.Key("job\(3 * number)")), to: server.uid, on: host)
            }
    }

    /// Estimates the bytes that `large` keys with large values and `small` keys with empty values take in a snapshot
    /// and in segments.
    private func liveBytes(large: Int, small: Int) -> Int { large * ScenarioClient.longBytes + (large + small) * 110 }

    /// Returns the name and size of each file in a member's directory.
    private func files(of server: HostedServer, on host: Int) -> [(name: String, bytes: Int)] {
        let (disk, directory) = (computers[host].disk, SegmentFormat.directory(of: server.uid, in: "/data/servers"))
        return disk.names(in: directory).map { ($0, disk.contents("\(directory)/\($0)")?.count ?? 0) }
    }

    private func fileBytes(of server: HostedServer, on host: Int) -> Int {
        files(of: server, on: host).reduce(0) { $0 + $1.bytes }
    }

    private func checkFiles(of cluster: ClusterID, on hosts: [Int], bound: Int, _ when: String) {
        for (host, server) in servers(of: cluster) where hosts.contains(host) {
            let bytes = fileBytes(of: server, on: host)
            guard bytes > bound else { continue }
            let list = files(of: server, on: host).map { "\($0.name) \($0.bytes)" }.joined(separator: ", ")
            fail(.bound, "\(server.creation.id) has \(bytes) bytes of files \(when); the bound is \(bound): \(list)")
        }
    }

    private func checkMemory(on host: Int) {
        let bytes = computers[host].serving?.kernel?.engine.bytesInMemory ?? 0
        // Allow a small excess over the limit, because a follower accepts each append message as a whole.
        guard bytes > plan.options.memoryTableBytes + 2 * plan.options.appendBytes + ScenarioClient.longBytes * 2 else {
            return
        }
        fail(
            .bound,
            "n\(host + 1) has \(bytes) bytes of entries in memory; the limit is \(plan.options.memoryTableBytes)")
    }
}
