import DequeModule
import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Log reads that machines ask for.
extension Kernel {
    /// The first of the entries to be applied next that makes a server a member; `nil` if it is one already, or none of
    /// them does.
    func entryOfJoining(_ server: HostedServer, in slices: @autoclosure () -> [ByteBuffer]) -> LogIndex? {
        guard !server.monitors.isMember else { return nil }
        server.monitors.isMember = isMember(server, at: server.applied)
        guard !server.monitors.isMember else { return nil }
        return slices().lazy.compactMap { $0.firstConfiguration(naming: server.uid) }.first
    }

    /// Whether a server was a member as of an entry that it has applied. One that joined later applies the log from its
    /// beginning, when it was none. A restored one is none until it has all of the archive.
    private func isMember(_ server: HostedServer, at index: LogIndex) -> Bool {
        if server.creation.initial.member(server.uid)?.isVoter == true { return true }
        let (position, configuration) =
            server.core.configuration(at: index) ?? (.zero, ClusterConfiguration(members: []))
        return position > .zero && configuration.member(server.uid) != nil
    }

    /// Reads for the machine what only this member is to read. The entry that asks for it must be durable here, and a
    /// leader must be known that can append what the machine makes of it.
    func startMemberReadings(of server: HostedServer) {
        guard !server.monitors.memberReadings.isEmpty else { return }
        guard server.core.role == .leader || leaderElsewhere(of: server) != nil else { return }
        while let next = server.monitors.memberReadings.first, next.index <= server.core.durableIndex {
            server.monitors.memberReadings.removeFirst()
            read(next.reading, of: server)
        }
    }

    func read(_ reading: Effect.LogReading, of server: HostedServer) {
        let pending = PendingRead(indexes: reading.indexes) { _, _ in false }
        start(
            WaitingEntryRead(reader: .machine(reading.then, asMember: reading.node != nil), pending: pending),
            of: server)
    }

    /// Starts a read whose reader accepts that entries are missing.
    func start(_ read: WaitingEntryRead, of server: HostedServer) {
        let indexes = read.pending.indexes
        // What is neither in memory nor in a segment is gone, or never was.
        let isAtHand = indexes.allSatisfy { server.table.contains($0) || server.log.segments.lookUp($0) == nil }
        guard isAtHand else { return fetchEntries(for: [read], of: server) }
        finish(read, with: ReadEntries(of: indexes, entries: indexes.map { server.table.entry(at: $0) }), of: server)
    }

    /// Entries can't be read at the moment. A client is told to ask again. A machine can't do that, so its read is
    /// repeated until it succeeds.
    func postpone(_ read: WaitingEntryRead, of server: HostedServer, _ reason: String) {
        guard case .machine = read.reader, server.postponedReads.count < Limits.openCommandsPerConnection else {
            return refuse(read, of: server, reason, .busy)
        }
        server.postponedReads.append(read.again)
    }

    /// Repeats the reads that machines wait for. Called once a second for each server that has any.
    func repeatPostponedReads(of server: HostedServer) {
        guard !server.postponedReads.isEmpty else { return }
        let reads = server.postponedReads
        server.postponedReads = []
        // One by one: an entry that no member has any more must not hold up the others.
        for read in reads { fetchEntries(for: [read], of: server) }
    }
}

extension ByteBuffer {
    /// The index of the first entry, in a verified run of them, whose configuration names a server; `nil` if none does.
    fileprivate func firstConfiguration(naming uid: ServerUID) -> LogIndex? {
        withUnsafeReadableBytes { bytes in
            var position = 0
            while let base = bytes.baseAddress, position + EntryHeader.byteCount <= bytes.count,
                let header = EntryHeader.loadTrusted(from: base + position)
            {
                let start = readerIndex + position + EntryHeader.byteCount
                if header.kind == .configuration, let body = getSlice(at: start, length: Int(header.bodyLength)) {
                    var reader = WireReader(body)
                    if (try? ClusterConfiguration(from: &reader))?.member(uid) != nil { return header.index }
                }
                position += header.entryLength
            }
            return nil
        }
    }
}
