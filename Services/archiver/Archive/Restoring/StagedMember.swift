import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore

/// The member of a restored cluster that receives the backup. Clients cannot see it until its node has carried out a
/// `RestoreDecision`, and the node deletes it if this program exits before then.
struct StagedMember {
    /// The number of bytes of the snapshot file or of the log to send in one request.
    private static let partBytes = 1 << 20
    /// The timeout of a single request to a node.
    private static let timeout = Duration.seconds(60)

    private let client: FlotillaClient
    private let source: any RestoreSource
    private let verified: VerifiedSource
    private let name: ClusterName
    let cluster: ClusterID
    let node: Hello.Node
    let member: Member
    private let raisesRevision: Bool
    /// Callbacks for progress messages: `step` announces each step, and `report` explains a long wait or warns.
    private let step: (String) -> Void
    private let report: (String) -> Void

    /// Waits only a minute for an unreachable node, because a repeated restore can use another node.
    private var retrying: Retrying { Retrying(outageTimeout: Self.timeout, report: report) }
    var place: ServerPlace { ServerPlace(id: member.id, uid: member.uid, address: node.address) }

    init(
        client: FlotillaClient, source: any RestoreSource, verified: VerifiedSource, name: ClusterName,
        cluster: ClusterID,
        node: Hello.Node, raisesRevision: Bool, step: @escaping (String) -> Void, report: @escaping (String) -> Void
    ) {
        (self.client, self.source, self.verified, self.name, self.cluster) = (client, source, verified, name, cluster)
        (self.node, self.raisesRevision, self.step, self.report) = (node, raisesRevision, step, report)
        var random = SystemRandomNumberGenerator()
        let uid = ServerUID.random(using: &random)
        member = Member(
            id: ServerID(cluster: name, node: node.name), uid: uid, nodeID: node.id, address: node.address,
            role: .nonVoter)
    }

    func create(mayUseReserve: Bool) async throws {
        var request = ArchiveRequest.RestoreServer(
            cluster: cluster, name: name, uid: member.uid, machine: source.machine, machineConfiguration: settings(),
            timeoutMilliseconds: 0)
        request.mayUseReserve = mayUseReserve
        step("staging \(place.id)")
        try await retrying.run("\(place.id) to be created") {
            try await client.restoreServer(request, at: place.address, timeout: .seconds(10))
        }
    }

    /// Sends the backup to the member, and returns the state of the uploaded log.
    func upload() async throws -> LogRewriter {
        var rewriter = verified.rewriter
        try await fill(&rewriter)
        let floor = source.machine != Tree.registryName || raisesRevision ? Self.floor : nil
        try await append(rewriter.noop(floor: floor), through: rewriter.last.index)
        return rewriter
    }

    func size() async throws -> MemberSize { MemberSize(of: try await status()) }

    /// Sends a decision to the node, and waits until the node has carried it out.
    ///
    /// - Throws: `FlotillaError` if the node has refused or dropped the decision, and `RestoreFailure` if the outcome is
    ///   unknown.
    func decide(_ decision: RestoreDecision) async throws {
        let giveUp = ContinuousClock.now + Self.timeout * 2 + .milliseconds(decision.replaced?.pauseMilliseconds ?? 0)
        var nextReport = ContinuousClock.now + .seconds(5)
        while true {
            do { return try await client.decideRestore(decision, of: place, timeout: .seconds(5)) } catch let error
                as FlotillaError
            {
                if [.noLeader, .noRoom, .halted, .invalidArgument, .forbidden, .clusterExists].contains(error.code) {
                    throw error
                }
                guard error.isOutage, .now < giveUp else {
                    throw RestoreFailure(
                        cause: error.isOutage ? FlotillaError(.outcomeUnknown, error.message) : error,
                        advice: """
                            Node \(node.name) finishes or cancels this restore by itself. `flotilla health` shows whether \
                            it is pending, and `flotilla cluster list --output json` shows whether \(name) has the ID \(cluster).
                            """)
                }
                if nextReport <= .now {
                    report("waiting: \(error.message)")
                    nextReport = .now + .seconds(10)
                }
                // No event signals that a node is available again.
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    /// Deletes the member, which must have no open decision, and returns advice for the operator.
    func discard() async -> String {
        do {
            try await client.deleteServer(place.id, uid: place.uid, timeout: .seconds(10))
            return "Nothing is left of the restore. Remove the cause, and restore again."
        } catch {
            return "Node \(node.name) deletes what it has received. Remove the cause, and restore again."
        }
    }

    /// The value to which a restore advances revisions, fencing tokens and job IDs: the current time in microseconds.
    /// The original cluster may have issued more numbers after the backup, but none as high as this value.
    static var floor: UInt64 { UInt64(max(0, Date().timeIntervalSince1970 * 1_000_000)) }

    // MARK: Uploading

    /// Returns the settings of the new cluster's state machine. A lock cluster gets a minimum for its fencing tokens,
    /// because the original cluster may have issued more tokens after the backup. The minimum is the current time in
    /// microseconds, which increases faster than tokens do.
    private func settings() -> ByteBuffer {
        guard source.machine == Locks.registryName else { return source.machineConfiguration }
        let floor = LogIndex(Self.floor)
        var bytes = ByteBuffer()
        Locks.Settings(tokenFloor: floor).encode(into: &bytes)
        return bytes
    }

    /// Sends the snapshot and the log.
    private func fill(_ rewriter: inout LogRewriter) async throws {
        let snapshot = verified.snapshot
        if let snapshot { try await upload(SnapshotUpload(snapshot.metadata, of: cluster, on: member)) }
        // An application's code may have changed since the backup, and may read it incompletely.
        let isBuiltIn = MachineRegistry.shipped.versions(of: source.machine) != nil
        let check = snapshot == nil || isBuiltIn ? nil : try await checkLoadedState()
        var (log, unsent) = (rewriter, ByteBuffer())
        func send(through last: LogIndex) async throws {
            guard unsent.readableBytes > 0 else { return }
            step("entries through \(last)")
            try await append(exchange(&unsent, with: ByteBuffer()), through: last)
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
        try await append(noop, through: rewriter.last.index)
        try await compare(snapshot.state, check)
    }

    /// Sends entries to the member, and waits until it has applied them.
    private func append(_ entries: ByteBuffer, through last: LogIndex) async throws {
        var isRepeated = false
        try await retrying.run("\(place.id) to apply entry \(last)") {
            // On a retry, first check whether the member already has the entries. Only the response may have been lost,
            // and the member rejects duplicates.
            if isRepeated, try await has(last) { return }
            isRepeated = true
            try await client.restoreEntries(entries, to: place, timeout: Self.timeout)
        }
    }

    /// Returns whether the member has applied the entry at `index`.
    ///
    /// - Throws: `FlotillaError` with `busy` if the member has the entry but has not applied it yet.
    private func has(_ index: LogIndex) async throws -> Bool {
        let member = try await client.status(ofStaged: place, timeout: Self.timeout)
        func value(_ name: String) -> UInt64 { member?[name] ?? 0 }
        guard value("last_index") >= index.rawValue else { return false }
        guard value("applied_index") >= index.rawValue else {
            throw FlotillaError(.busy, "it has applied entry \(value("applied_index"))")
        }
        return true
    }

    /// Sends the snapshot to the member. Starts again from the beginning if the node discards the partial
    /// snapshot, which happens when its disk is full or it restarts.
    private func upload(_ start: SnapshotUpload) async throws {
        step("sending \(source.label) to \(place.id)")
        try await retrying.run("\(place.id) to take in the snapshot") { try await uploadOnce(start) }
    }

    private func uploadOnce(_ start: SnapshotUpload) async throws {
        var upload = start
        _ = try await source.readSnapshot { content, check in
            switch content {
            case .file:
                try upload.append(check.drainPieces(), check: check)
                while let part = upload.part(of: Self.partBytes) { try await send(part, &upload) }
            case .entries(let bytes, let more):
                try await send(upload.entries(bytes, more: more), &upload)
            case .gone: break
            }
        }
        guard upload.isTaken else {
            throw ArchiveError(.different, "\(place.id) expects more data than \(source.label) contains")
        }
    }

    private func send(
        _ part: SnapshotUpload.Part, _ upload: inout SnapshotUpload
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

    private func checkLoadedState() async throws -> RestoredStateCheck {
        let check = RestoredStateCheck(machine: source.machine, of: try await status())
        if let warning = check.warning { report(warning) }
        return check
    }

    /// Makes the new member write a snapshot, and compares that snapshot's state with the archived state.
    private func compare(
        _ expected: SnapshotVerifier.State, _ check: RestoredStateCheck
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

    private func status() async throws -> NodeOverview.Server? {
        try await retrying.run("the status of \(place.id)") {
            try await client.status(ofStaged: place, timeout: Self.timeout)
        }
    }
}
