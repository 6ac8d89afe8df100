import FlotillaClient
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore

/// Creates a new cluster from an archive or from a deleted server's files.
///
/// All data is verified before any is sent. Then a non-voting server on the first node gets the snapshot and the log
/// after it. A final entry makes that server a voter. The other nodes' members then join as they would join any
/// cluster.
struct Restoration {
    /// How many bytes of a snapshot's file or of the log one frame takes.
    private static let partBytes = 1 << 20
    /// How long a node may take for one answer.
    private static let patience = Duration.seconds(60)

    let client: FlotillaClient
    let source: any RestoreSource
    let name: ClusterName
    let nodes: [NodeName]
    /// Whether a tree gets a floor for its revisions too, which drops its history.
    var raisesRevision = false
    /// Whether `run` deletes a cluster that already has the name.
    var replaces = false
    var point = RestorePoint.chosenSingly
    /// Whether each step is reported, and not only long waits.
    var reportsSteps = true
    let report: (String) -> Void
    private var retrying: Retrying { Retrying(report: report) }
    private var members: RestoredMembers { RestoredMembers(client: client, name: name, step: step, report: report) }

    private func step(_ text: String) { if reportsSteps { report(text) } }

    /// The last entry of the old cluster that is in the new one, and the leader's clock in it.
    typealias End = (index: LogIndex, time: UInt64)

    /// Where the log of the new cluster ends, and the nodes of its voters.
    typealias Outcome = (end: End, voters: [NodeName])

    /// Restores the cluster.
    ///
    /// - Throws: `ArchiveError` or `FlotillaError` before anything is created. After that, `RestoreFailure`, which says
    ///   what remains on the nodes.
    func run() async throws -> Outcome {
        let site = try await RestoreSite(client, nodes: nodes, leaders: [nodes[0]], raisesRevision: raisesRevision)
        step("verifying \(source.label)")
        let verified = try await VerifiedSource(source)
        // Nodes check the name themselves, unless they have an earlier release.
        let list = try await client.clusterList(timeout: .seconds(10))
        let replacement = Replacement(client: client, name: name, list: list, report: report)
        if !replacement.holders.isEmpty {
            guard replaces else {
                throw FlotillaError(
                    .clusterExists, "there is a cluster named \(name). Choose another name, or delete it with --replace"
                )
            }
            try await replacement.freeName(for: verified.needs, on: nodes, NodeCapabilities(client, nodes: nodes))
        }
        let end: End
        do {
            end = try await startFirstMember(of: verified, at: site)
        } catch let failure as RestoreFailure where !replacement.holders.isEmpty {
            throw RestoreFailure(
                cause: failure.cause,
                advice: "\(failure.advice) The previous cluster \(name) was already deleted; see `restore --discarded`."
            )
        }
        return (end, try await members.add(on: nodes))
    }

    /// Makes the cluster with its first member, and returns once that leads.
    ///
    /// - Throws: `RestoreFailure`.
    func startFirstMember(of verified: VerifiedSource, at site: RestoreSite) async throws -> End {
        let (node, cluster) = (try site.node(named: nodes[0]), ClusterID(restoredFrom: source.identity, to: point))
        var generator = SystemRandomNumberGenerator()
        let member = Member(
            id: ServerID(cluster: name, node: node.name), uid: .random(using: &generator), nodeID: node.id,
            address: node.address, role: .nonVoter)
        var rewriter = verified.rewriter
        let place = ServerPlace(id: member.id, uid: member.uid, address: node.address)
        do {
            try await make(place, cluster)
            try await fill(place, member, of: cluster, verified.snapshot, &rewriter)
            if site.hasFloors, source.machine != Tree.registryName || raisesRevision {
                try await append(rewriter.noop(floor: Self.floor), through: rewriter.last.index, to: place)
            }
        } catch {
            throw await delete(place, after: error)
        }
        // From here on the server may lead and accept writes, so it is never deleted, whatever fails.
        do {
            try await end(
                place, member, rewriter, intent: site.hasFloors ? Intent(voters: nodes.count, isManaged: false) : nil)
        } catch {
            throw RestoreFailure(
                cause: error,
                advice: """
                    \(place.id) was kept. It has all data, but may not be a voter yet. If `flotilla cluster list` \
                    shows a leader of \(name), \(members.advice(toAdd: nodes.dropFirst())). If not, \
                    \(advice(toDelete: place))
                    """)
        }
        return (rewriter.lastOfOld, rewriter.last.time)
    }

    private func advice(toDelete place: ServerPlace) -> String {
        "run `flotilla server delete \(place.id)`, and restore again."
    }

    /// The time in microseconds. The old cluster may have given out any number after the backup, but none as high as this.
    static var floor: UInt64 { UInt64(max(0, Date().timeIntervalSince1970 * 1_000_000)) }

    /// Deletes the partly restored server. It matches by UID, because another server may have taken the name meanwhile.
    private func delete(_ place: ServerPlace, after cause: any Error) async -> RestoreFailure {
        do {
            let servers = try await client.overview(at: place.address, timeout: .seconds(10)).servers
            if servers.contains(where: { $0.uid == place.uid }) {
                step("deleting \(place.id), which has not all of it")
                try await client.deleteServer(place.id, uid: place.uid, timeout: .seconds(30))
            }
            return RestoreFailure(
                cause: cause,
                advice: "Nothing is left of the restore. Remove the cause, and restore again.")
        } catch {
            return RestoreFailure(
                cause: cause,
                advice: """
                    \(place.id) may be left with a part of the data, and can't be deleted now (\(error)). It serves no \
                    clients. When its node is reachable, \(advice(toDelete: place))
                    """)
        }
    }

    // MARK: The first member

    private func make(_ place: ServerPlace, _ cluster: ClusterID) async throws {
        let request = ArchiveRequest.RestoreServer(
            cluster: cluster, name: name, uid: place.uid, machine: source.machine,
            machineConfiguration: settings(), timeoutMilliseconds: 0)
        step("making \(place.id)")
        try await retrying.run("\(place.id) to be made") {
            try await client.restoreServer(request, at: place.address, timeout: .seconds(10))
        }
    }

    /// The settings of the new cluster's machine. Locks get a floor for their tokens, since the old cluster may have granted
    /// any number after the backup. The floor is the time in microseconds, which rises faster than tokens do.
    private func settings() -> ByteBuffer {
        if source.machine == Tree.registryName, !raisesRevision {
            step(
                "the tree goes on at its archived revision; `restore --raise` or `flotilla history --raise` keeps revisions from being used twice"
            )
        }
        guard source.machine == Locks.registryName else { return source.machineConfiguration }
        let floor = LogIndex(Self.floor)
        step("tokens of locks begin at \(floor), if the cluster runs version 1 of the machine")
        var bytes = ByteBuffer()
        Locks.Settings(tokenFloor: floor).encode(into: &bytes)
        return bytes
    }

    /// Sends the first member the snapshot and the log, but not its vote.
    private func fill(
        _ place: ServerPlace, _ member: Member, of cluster: ClusterID,
        _ snapshot: (metadata: SnapshotMetadata, state: SnapshotVerifier.State)?, _ rewriter: inout LogRewriter
    ) async throws {
        if let snapshot { try await upload(to: place, SnapshotUpload(snapshot.metadata, of: cluster, on: member)) }
        let check = snapshot == nil ? nil : try await checkLoadedState(of: place)
        var (log, unsent) = (rewriter, ByteBuffer())
        func send(through last: LogIndex) async throws {
            guard unsent.readableBytes > 0 else { return }
            step("entries through \(last)")
            try await append(exchange(&unsent, with: ByteBuffer()), through: last, to: place)
        }
        // Each request waits for the disk, and a day of rare writes is thousands of short stretches.
        try await source.readLog { stretch in
            let (before, entries) = (log.last.index, try log.rewrite(stretch))
            if unsent.readableBytes + entries.readableBytes > Self.partBytes { try await send(through: before) }
            unsent.writeImmutableBuffer(entries)
            return !log.isAtEnd
        }
        try await send(through: log.last.index)
        rewriter = log
        guard let snapshot, let check, rewriter.last.index == snapshot.metadata.index else { return }
        // Compare before the server leads. A leader's state may change by itself: timers, sessions, versions.
        let noop = rewriter.noop()
        try await append(noop, through: rewriter.last.index, to: place)
        try await compare(place, snapshot.state, check)
    }

    /// Sends entries to the first member, and waits until it has applied them.
    private func append(_ entries: ByteBuffer, through last: LogIndex, to place: ServerPlace) async throws {
        var isRepeated = false
        try await retrying.run("\(place.id) to apply entry \(last)") {
            // The entries may have arrived although the answer was lost, and the server accepts them only once.
            if isRepeated, try await has(last, place) { return }
            isRepeated = true
            try await client.restoreEntries(entries, to: place, timeout: Self.patience)
        }
    }

    /// Whether a server has applied an entry.
    ///
    /// - Throws: `FlotillaError` with `busy` when it has the entry and has not applied it yet.
    private func has(_ index: LogIndex, _ place: ServerPlace) async throws -> Bool {
        let values = try await metrics(of: place)
        func value(_ name: String) -> UInt64 { values.first { $0.name == name }?.value ?? 0 }
        guard value("last_index") >= index.rawValue else { return false }
        guard value("applied_index") >= index.rawValue else {
            throw FlotillaError(.busy, "it has applied entry \(value("applied_index"))")
        }
        return true
    }

    /// Gives the first member its vote, and waits until it leads.
    private func end(_ place: ServerPlace, _ member: Member, _ rewriter: LogRewriter, intent: Intent?) async throws {
        var voter = member
        voter.role = .voter
        try await append(rewriter.ending(with: voter, intent: intent), through: rewriter.last.index.next, to: place)
        try await retrying.run("\(place.id) to lead") {
            _ = try await client.cluster(name, of: Counter.self).location(waiting: true, timeout: Self.patience)
        }
    }

    /// Sends the snapshot. A node drops a partial snapshot if its disk is full or it restarts; then all is sent again.
    private func upload(to place: ServerPlace, _ start: SnapshotUpload) async throws {
        step("sending \(source.label) to \(place.id)")
        try await retrying.run("\(place.id) to take in the snapshot") { try await uploadOnce(to: place, start) }
    }

    private func uploadOnce(to place: ServerPlace, _ start: SnapshotUpload) async throws {
        var upload = start
        _ = try await source.readSnapshot { content, check in
            switch content {
            case .file:
                try upload.append(check.drainPieces(), check: check)
                while let part = upload.part(of: Self.partBytes) { try await send(part, to: place, &upload) }
            case .entries(let bytes, let more):
                try await send(upload.entries(bytes, more: more), to: place, &upload)
            case .gone: break
            }
        }
        guard upload.isTaken else {
            throw ArchiveError(.different, "\(place.id) expects more data than \(source.label) contains")
        }
    }

    private func send(
        _ part: SnapshotUpload.Part, to place: ServerPlace, _ upload: inout SnapshotUpload
    ) async throws {
        guard let name = source.snapshot else { return }
        // A part may safely be sent twice: the server answers with the position that it wants next. It answers the last
        // part only after it has built its state machine.
        let next = try await retrying.run("\(place.id) to take in the snapshot") {
            try await client.restorePart(part.content, at: part.position, of: name, to: place, timeout: Self.patience)
        }
        guard next == part.next || next == nil else {
            throw FlotillaError(
                .busy, "\(place.id) has discarded the partly received snapshot; its disk may be full")
        }
        upload.isTaken = next == nil
    }

    // MARK: Checking the result

    private func checkLoadedState(of place: ServerPlace) async throws -> RestoredStateCheck {
        let values = try await retrying.run("the status of \(place.id)") { try await metrics(of: place) }
        let unknownFields = values.first { $0.name == "unknown_fields_total" }?.value
        return try RestoredStateCheck(machine: source.machine, unknownFields: unknownFields)
    }

    /// Has the new server write a snapshot, and compares that with what was archived.
    private func compare(
        _ place: ServerPlace, _ expected: SnapshotVerifier.State, _ check: RestoredStateCheck
    ) async throws {
        step("comparing \(place.id) with \(source.label)")
        // If the request times out, the server still writes the snapshot, and the request is repeated.
        try await retrying.run("a snapshot of \(place.id)") {
            try await client.takeSnapshot(of: place, timeout: Self.patience)
        }
        let found = try await SnapshotDigest(client: client, server: place, retrying: retrying).run()
        guard found != expected else { return }
        let difference =
            "the encoded state of \(place.id) (\(found.bytes) bytes) differs from \(source.label) (\(expected.bytes) bytes)"
        report(try check.warning(about: difference))
    }

    private func metrics(of place: ServerPlace) async throws -> [NamedValue] {
        try await client.status(of: place, timeout: Self.patience)?.values ?? []
    }
}
