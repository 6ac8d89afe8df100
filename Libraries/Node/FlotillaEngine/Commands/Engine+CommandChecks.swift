import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Validates commands on the leader. The leader decodes each command before appending it, and marks the entry as
/// checked.
///
/// A member that cannot decode a marked entry halts instead of skipping the entry, so the meaning of a log does not
/// depend on the code that replays it.
extension Engine {
    /// The parameters with which a leader validates and marks the commands that it appends next.
    struct CommandCheck {
        /// The state machine version in effect at the end of the log. Valid only if `isVersionKnown(to:)` returns
        /// `true`.
        var version: MachineVersion
        /// The header value that marks an entry as checked at `version`, or 0 if the cluster's format level does not
        /// support marks.
        var mark: UInt16
    }

    func commandCheck(of server: HostedServer) -> CommandCheck {
        let version = max(server.machineVersion, server.proposedVersion)
        let rules = FormatRules(server.core.formatLevel)
        if rules.decodesByCurrentRules {
            return CommandCheck(version: version, mark: DecodingRules.mark(checkedAt: version))
        }
        return CommandCheck(
            version: version, mark: rules.marksCheckedCommands ? EntryHeader.mark(checkedAt: version) : 0)
    }

    /// Returns whether a leader knows the state machine version in effect at the end of its log. An unapplied entry
    /// from an earlier term may still raise the version.
    ///
    /// A leader that already runs the highest version that it supports need not wait. If the version is raised further,
    /// the leader's marks name the wrong version and are ignored.
    func isVersionKnown(to server: HostedServer) -> Bool {
        server.appliedTerm == server.core.term
            || max(server.machineVersion, server.proposedVersion) >= highestVersion(of: server)
    }

    private func highestVersion(of server: HostedServer) -> MachineVersion {
        registry.versions(of: server.creation.machine)?.upperBound ?? 0
    }

    /// Returns the error with which the leader rejects a command that it cannot decode at `version`, or `nil` if the
    /// command is valid.
    ///
    /// - Parameter header: The header of the command's entry, if the state machine should keep the decoded command.
    func refusal(
        ofCommand command: ByteBuffer, at version: MachineVersion, by server: HostedServer,
        keepingFor header: EntryHeader? = nil
    ) -> FlotillaError? {
        let isBelowLevel4 = !FormatRules(server.core.formatLevel).decodesByCurrentRules
        do throws(WireError) {
            try server.call(.commandDecoding) { machine throws(WireError) in
                try machine.check(command, at: version, isBelowLevel4: isBelowLevel4, keepingFor: header)
            }
        } catch {
            guard isBelowLevel4, server.call(.commandDecoding, { $0.canRead(command, at: version) }) else {
                return unreadable(command, because: error, by: server)
            }
            // The error is retryable, because a new fleet reaches the level within seconds.
            return FlotillaError(
                .busy,
                "\(server.creation.clusterName) accepts this command once it has format level 4, because earlier "
                    + "releases would decode the command differently. Finish the upgrade of the fleet")
        }
        return nil
    }

    /// Returns the error for a command that the cluster's state machine version cannot decode: `unsupported` if a later
    /// version can decode it, and otherwise `malformed`.
    func unreadable(_ command: ByteBuffer, because reason: WireError?, by server: HostedServer) -> FlotillaError {
        let highest = highestVersion(of: server)
        guard server.call(.commandDecoding, { $0.canRead(command, at: highest) }) else {
            let text = "the state machine of \(server.creation.id) can't read this command"
            return FlotillaError(.malformed, reason.map { "\(text): \($0.message)" } ?? text)
        }
        return FlotillaError(
            .unsupported,
            """
            \(server.creation.clusterName) runs an earlier version of the state machine '\(server.creation.machine)', \
            which does not know this command: it runs version \(highest) once the nodes of all its members have that \
            version, and the upgrade is finished
            """)
    }

    /// Returns the errors for the commands in a `commands` frame that make the state machine trap during decoding, that
    /// exceed its backlog, or that would grow the state beyond the free memory or disk space. The keys are the
    /// commands' byte offsets in `items`.
    @inline(never)
    func refusals(
        in items: ByteBuffer, count: Int, at version: MachineVersion, of server: HostedServer, on link: Link
    ) -> [Int: FlotillaError] {
        let bytes = items.readableBytes
        let noRoom = capacity.gate.isNearLimit(adding: bytes) ? refusalOfGrowth(by: bytes, of: server, on: link) : nil
        let free = freeBacklog(of: server)
        guard noRoom != nil || mustRehearse(for: server) || count > free else { return [:] }
        let commands = Self.commands(in: items, count: count)
        var refusals: [Int: FlotillaError] = [:]
        if count > free {
            let error = backlogIsFull(server)
            for command in commands.dropFirst(free) { refusals[command.offset] = error }
            server.counters.busyRejections += UInt64(refusals.count)
        }
        if mustRehearse(for: server) {
            for position in trapping(commands: commands.map(\.bytes), at: version, of: server) {
                refusals[commands[position].offset] = trapped(server, on: "command")
            }
        }
        guard let noRoom else { return refusals }
        let sessions = server.machine.sessions
        for command in commands
        where refusals[command.offset] == nil && command.session.map(sessions.hasApplied) != true {
            guard server.call(.commandDecoding, { $0.mayGrow(command.bytes, at: version) }) else { continue }
            refusals[command.offset] = noRoom.error
            capacity.refusals.record(bytes: bytes, for: server.uid, lacking: noRoom.lack, at: now)
            server.counters.busyRejections += 1
        }
        return refusals
    }

    /// Splits the items of a `commands` frame into commands, and stops at the first malformed item.
    private static func commands(
        in items: ByteBuffer, count: Int
    ) -> [(offset: Int, session: CommandPrefix.Session?, bytes: ByteBuffer)] {
        var commands: [(Int, CommandPrefix.Session?, ByteBuffer)] = []
        items.withUnsafeReadableBytes { bytes in
            var cursor = CommandBatch.Cursor(over: bytes)
            while commands.count < count, let item = cursor.item, let prefix = CommandPrefix.length(in: item.body) {
                let command = cursor.command(of: item, afterPrefix: prefix, in: items)
                commands.append((cursor.offset, CommandPrefix.session(in: item.body), command))
                cursor.advance(past: item)
            }
        }
        return commands
    }

    /// Returns the positions in `commands` of the commands that make the state machine trap when it decodes them.
    func trapping(commands: [ByteBuffer], at version: MachineVersion, of server: HostedServer) -> [Int] {
        let highest = highestVersion(of: server)
        return trapping(among: commands, of: server) { machine, _, command in
            if command.withUnsafeReadableBytes(machine.recognizes) || machine.canRead(command, at: version) { return }
            _ = machine.canRead(command, at: highest)
        }
    }

    /// Counts the commands that `server` has skipped because it could not decode them. Logs a message each time the
    /// total reaches a power of two.
    func noteSkipped(_ skipped: [(index: LogIndex, reason: WireError)], by server: HostedServer) {
        for (index, reason) in skipped {
            server.counters.skippedCommands += 1
            let total = server.counters.skippedCommands
            guard total.nonzeroBitCount == 1 else { continue }
            output.events.append(.commandsSkipped(server.creation.id, at: index, reason: reason.message, total: total))
        }
    }
}
