import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The leader reads each command before it appends it, and marks the entry. So the meaning of a log does not depend on the
/// code that replays it: a member that can't read a marked entry halts, and never skips it.
extension Kernel {
    /// How a leader checks the commands that it appends next.
    struct CommandCheck {
        /// The version that the cluster runs at the end of the log, if `isVersionKnown`.
        var version: MachineVersion
        /// The mark of their entries; 0 while the cluster's format level has none.
        var mark: UInt16
    }

    func commandCheck(of server: HostedServer) -> CommandCheck {
        let version = max(server.machineVersion, server.proposedVersion)
        let marks = FormatRules(server.core.formatLevel).marksCheckedCommands
        return CommandCheck(version: version, mark: marks ? EntryHeader.mark(checkedAt: version) : 0)
    }

    /// Whether a leader knows the version at the end of its log. An entry of an earlier term that is not applied yet may
    /// raise it. If that goes beyond this code, the marks name another version than the cluster runs, and count as none.
    func isVersionKnown(to server: HostedServer) -> Bool {
        server.appliedTerm == server.core.term
            || max(server.machineVersion, server.proposedVersion) >= highestVersion(of: server)
    }

    private func highestVersion(of server: HostedServer) -> MachineVersion {
        registry.versions(of: server.creation.machine)?.upperBound ?? 0
    }

    /// Why a leader does not append a command; `nil` if it can read it.
    func refusal(ofCommand command: ByteBuffer, at version: MachineVersion, by server: HostedServer) -> FlotillaError? {
        do { try server.machine.check(command, at: version) } catch {
            return unreadable(command, because: error, by: server)
        }
        return nil
    }

    /// The error for a command that the version of the cluster can't read.
    func unreadable(_ command: ByteBuffer, because reason: WireError?, by server: HostedServer) -> FlotillaError {
        let highest = highestVersion(of: server)
        guard server.machine.canRead(command, at: highest) else {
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

    /// The errors for those items of a `commands` frame that the machine traps on, or that need room which is not there. The
    /// keys are their offsets.
    @inline(never)
    func refusals(
        in items: ByteBuffer, count: Int, at version: MachineVersion, of server: HostedServer, on link: Link
    ) -> [Int: FlotillaError] {
        let bytes = items.readableBytes
        let noRoom = capacity.gate.isNearLimit(adding: bytes) ? refusalOfGrowth(by: bytes, of: server, on: link) : nil
        guard noRoom != nil || mustRehearse(for: server) else { return [:] }
        let commands = Self.commands(in: items, count: count)
        var refusals: [Int: FlotillaError] = [:]
        if mustRehearse(for: server) {
            for position in trapping(commands: commands.map(\.bytes), at: version, of: server) {
                refusals[commands[position].offset] = trapped(server, on: "command")
            }
        }
        guard let noRoom else { return refusals }
        let sessions = server.machine.sessions
        for command in commands
        where refusals[command.offset] == nil && command.session.map(sessions.hasApplied) != true {
            guard server.machine.mayGrow(command.bytes, at: version) else { continue }
            refusals[command.offset] = noRoom
            server.counters.busyRejections += 1
        }
        return refusals
    }

    /// The items of a frame, up to the first that is broken.
    private static func commands(
        in items: ByteBuffer, count: Int
    ) -> [(offset: Int, session: CommandPrefix.Session?, bytes: ByteBuffer)] {
        var commands: [(Int, CommandPrefix.Session?, ByteBuffer)] = []
        var offset = 0
        for _ in 0..<count {
            let start = items.readerIndex + offset
            guard let length: UInt32 = items.getInteger(at: start, endianness: .little),
                var body = items.getSlice(at: start + CommandBatch.itemByteCount, length: Int(length)),
                let prefix = body.withUnsafeReadableBytes({ CommandPrefix.length(in: $0) })
            else { break }
            let session = body.withUnsafeReadableBytes { CommandPrefix.session(in: $0) }
            body.moveReaderIndex(forwardBy: prefix)
            commands.append((offset, session, body))
            offset += CommandBatch.itemByteCount + Int(length)
        }
        return commands
    }

    /// The positions of those commands that the machine traps on when it reads them.
    func trapping(commands: [ByteBuffer], at version: MachineVersion, of server: HostedServer) -> [Int] {
        let highest = highestVersion(of: server)
        return trapping(among: commands, of: server) { machine, _, command in
            if command.withUnsafeReadableBytes(machine.recognizes) || machine.canRead(command, at: version) { return }
            _ = machine.canRead(command, at: highest)
        }
    }

    /// Counts the commands that a server has skipped. It logs them each time their number has doubled.
    func noteSkipped(_ skipped: [(index: LogIndex, reason: WireError)], by server: HostedServer) {
        for (index, reason) in skipped {
            server.counters.skippedCommands += 1
            let total = server.counters.skippedCommands
            guard total.nonzeroBitCount == 1 else { continue }
            output.events.append(.commandsSkipped(server.creation.id, at: index, reason: reason.message, total: total))
        }
    }
}
