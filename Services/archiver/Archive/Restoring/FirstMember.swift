import FlotillaClient
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore

/// Creates the first member of a restored cluster. The member starts as a non-voter, and receives the snapshot and the
/// log after the snapshot. A final entry makes the member a voter.
struct FirstMember {
    /// The number of bytes of the snapshot file or of the log to send in one request.
    private static let partBytes = 1 << 20
    /// The timeout of a single request to a node.
    private static let timeout = Duration.seconds(60)

    let client: FlotillaClient
    let source: any RestoreSource
    let verified: VerifiedSource
    let name: ClusterName
    let cluster: ClusterID
    let node: Hello.Node
    let raisesRevision: Bool
    /// The size above which the node must leave capacity for its other clusters, or `nil` if the member may use the
    /// node's reserve.
    let exemptSize: MemberSize?
    /// Callbacks for progress messages: `step` announces each step, and `report` explains a long wait or warns.
    let step: (String) -> Void
    let report: (String) -> Void

    private var retrying: Retrying { Retrying(report: report) }

    /// Creates the member, sends it the backup, and waits until the member is the leader.
    ///
    /// - Parameters:
    ///   - intent: the cluster's size, or `nil` if the nodes can't store a size and a floor for the cluster's counters.
    ///   - nextSteps: what an operator must still do if the member has become the leader after all.
    ///   - admit: checks the member's real size, before the member can accept writes.
    /// - Throws: `RestoreFailure`.
    func start(
        as intent: Intent?, nextSteps: String, admit: (MemberSize) async throws -> Void
    ) async throws -> Restoration.End {
        let (member, place) = makeIdentity()
        var rewriter = verified.rewriter
        do {
            try await make(place, cluster)
            try await fill(place, member, of: cluster, verified.snapshot, &rewriter)
            if intent != nil, source.machine != Tree.registryName || raisesRevision {
                try await append(rewriter.noop(floor: Self.floor), through: rewriter.last.index, to: place)
            }
            try await admit(MemberSize(of: try await status(of: place)))
        } catch {
            throw await delete(place, after: error)
        }
        // From here on, the member may become the leader and accept writes, so it must not be deleted after a failure.
        do { try await end(place, member, rewriter, intent: intent) } catch let error as FlotillaError
            where error.code == .noRoom
        {
            // The node has rejected the last entry, and has deleted the member.
            throw await delete(place, after: error)
        } catch {
            throw RestoreFailure(
                cause: error,
                advice: """
                    \(place.id) was kept. It has all data, but may not be a voter yet. If `flotilla cluster list` \
                    shows a leader of \(name), \(nextSteps). If not, \(advice(toDelete: place))
                    """)
        }
        return (rewriter.lastOfOld, rewriter.last.time)
    }

    /// Creates the member, sends it the backup, and deletes the member again without making it a voter.
    ///
    /// - Returns: the member's real size.
    /// - Throws: `RestoreFailure`.
    func tryOut() async throws -> MemberSize {
        let (member, place) = makeIdentity()
        var rewriter = verified.rewriter
        do {
            try await make(place, cluster)
            try await fill(place, member, of: cluster, verified.snapshot, &rewriter)
            // A member that has halted while loading the snapshot rejects this entry.
            try await append(rewriter.noop(), through: rewriter.last.index, to: place)
            let size = MemberSize(of: try await status(of: place))
            try await retrying.run("\(place.id) to be deleted") {
                try await client.deleteServer(place.id, uid: place.uid, timeout: Self.timeout)
            }
            return size
        } catch {
            throw await delete(place, after: error)
        }
    }

    private func makeIdentity() -> (Member, ServerPlace) {
        var generator = SystemRandomNumberGenerator()
        let member = Member(
            id: ServerID(cluster: name, node: node.name), uid: .random(using: &generator), nodeID: node.id,
            address: node.address, role: .nonVoter)
        return (member, ServerPlace(id: member.id, uid: member.uid, address: node.address))
    }

    private func advice(toDelete place: ServerPlace) -> String {
        "run `\(command: "flotilla server delete \(place.id)")`, and restore again."
    }

    /// The value to which a restore advances revisions, fencing tokens and job IDs: the current time in microseconds.
    /// The original cluster may have issued more numbers after the backup, but none as high as this value.
    static var floor: UInt64 { UInt64(max(0, Date().timeIntervalSince1970 * 1_000_000)) }

    /// Deletes the partly restored member, and returns the failure to report. The member is identified by its UID,
    /// because another member may have taken its name in the meantime.
    private func delete(_ place: ServerPlace, after cause: any Error) async -> RestoreFailure {
        do {
            if try await client.status(of: place, timeout: .seconds(10)) != nil {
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

    // MARK: Uploading

    private func make(_ place: ServerPlace, _ cluster: ClusterID) async throws {
        var request = ArchiveRequest.RestoreServer(
            cluster: cluster, name: name, uid: place.uid, machine: source.machine,
            machineConfiguration: settings(), timeoutMilliseconds: 0)
        request.exemptSize = exemptSize
        step("making \(place.id)")
        try await RestoredMembers.awaitingCapacity(on: node.name, report: report) {
            try await retrying.run("\(place.id) to be made") {
                try await client.restoreServer(request, at: place.address, timeout: .seconds(10))
            }
        }
    }

    /// Returns the settings of the new cluster's state machine. A lock cluster gets a minimum for its fencing tokens,
    /// because the original cluster may have issued more tokens after the backup. The minimum is the current time in
    /// microseconds, which increases faster than tokens do.
    private func settings() -> ByteBuffer {
        if source.machine == Tree.registryName, !raisesRevision, source.importedStateBytes == nil {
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

    /// Sends the snapshot and the log to the first member, but does not yet make the member a voter.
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
        // Batch small log chunks into one request. Each request waits for fsync, and a day of infrequent writes
        // produces thousands of small chunks.
        try await source.readLog { stretch in
            let (before, entries) = (log.last.index, try log.rewrite(stretch))
            if unsent.readableBytes + entries.readableBytes > Self.partBytes { try await send(through: before) }
            unsent.writeImmutableBuffer(entries)
            return !log.isAtEnd
        }
        try await send(through: log.last.index)
        rewriter = log
        guard let snapshot, let check, rewriter.last.index == snapshot.metadata.index else { return }
        // Compare the restored state with the snapshot before the member becomes the leader. After that, timers,
        // expiring sessions and version upgrades can change the state.
        let noop = rewriter.noop()
        try await append(noop, through: rewriter.last.index, to: place)
        try await compare(place, snapshot.state, check)
    }

    /// Sends entries to the first member, and waits until it has applied them.
    private func append(_ entries: ByteBuffer, through last: LogIndex, to place: ServerPlace) async throws {
        var isRepeated = false
        try await retrying.run("\(place.id) to apply entry \(last)") {
            // On a retry, first check whether the member already has the entries. Only the response may have been lost,
            // and the member rejects duplicates.
            if isRepeated, try await has(last, place) { return }
            isRepeated = true
            try await client.restoreEntries(entries, to: place, timeout: Self.timeout)
        }
    }

    /// Returns whether the member has applied the entry at `index`.
    ///
    /// - Throws: `FlotillaError` with `busy` if the member has the entry but has not applied it yet.
    private func has(_ index: LogIndex, _ place: ServerPlace) async throws -> Bool {
        let member = try await client.status(of: place, timeout: Self.timeout)
        func value(_ name: String) -> UInt64 { member?[name] ?? 0 }
        guard value("last_index") >= index.rawValue else { return false }
        guard value("applied_index") >= index.rawValue else {
            throw FlotillaError(.busy, "it has applied entry \(value("applied_index"))")
        }
        return true
    }

    /// Makes the first member a voter, and waits until it is the leader.
    private func end(_ place: ServerPlace, _ member: Member, _ rewriter: LogRewriter, intent: Intent?) async throws {
        var voter = member
        voter.role = .voter
        try await append(rewriter.ending(with: voter, intent: intent), through: rewriter.last.index.next, to: place)
        try await retrying.run("\(place.id) to lead") {
            _ = try await client.cluster(name, of: Counter.self).location(waiting: true, timeout: Self.timeout)
        }
    }

    /// Sends the snapshot to the first member. Starts again from the beginning if the node discards the partial
    /// snapshot, which happens when its disk is full or it restarts.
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
        // Retrying a part is safe, because the member responds with the position that it expects next. The member
        // responds to the last part only after it has loaded its state machine.
        let next = try await retrying.run("\(place.id) to take in the snapshot") {
            try await client.restorePart(part.content, at: part.position, of: name, to: place, timeout: Self.timeout)
        }
        guard next == part.next || next == nil else {
            throw FlotillaError(
                .busy, "\(place.id) has discarded the partly received snapshot; its disk may be full")
        }
        upload.isTaken = next == nil
    }

    // MARK: Checking the result

    private func checkLoadedState(of place: ServerPlace) async throws -> RestoredStateCheck {
        let check = RestoredStateCheck(machine: source.machine, of: try await status(of: place))
        if let warning = check.warning { report(warning) }
        return check
    }

    /// Makes the new member write a snapshot, and compares that snapshot's state with the archived state.
    private func compare(
        _ place: ServerPlace, _ expected: SnapshotVerifier.State, _ check: RestoredStateCheck
    ) async throws {
        step("comparing \(place.id) with \(source.label)")
        // If the request times out, the member continues to write the snapshot, and the request is retried.
        try await retrying.run("a snapshot of \(place.id)") {
            try await client.takeSnapshot(of: place, timeout: Self.timeout)
        }
        let found = try await SnapshotDigest(client: client, server: place, retrying: retrying).run()
        guard found != expected else { return }
        let difference =
            "the encoded state of \(place.id) (\(found.bytes) bytes) differs from \(source.label) (\(expected.bytes) bytes)"
        if let warning = try check.warning(about: difference) { report(warning) }
    }

    private func status(of place: ServerPlace) async throws -> NodeOverview.Server? {
        try await retrying.run("the status of \(place.id)") {
            try await client.status(of: place, timeout: Self.timeout)
        }
    }
}
