import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A member whose snapshot and log are printed. A halted member can be read too.
struct InspectedMember {
    let place: ServerPlace
    let isLeader: Bool
    private let client: FlotillaClient

    /// Returns the members of a cluster, with the leader first.
    static func all(of name: ClusterName, _ client: FlotillaClient) async throws -> [InspectedMember] {
        let located = try await client.anyCluster(name).location()
        let members = located.configuration.members.map {
            InspectedMember(
                place: ServerPlace(id: $0.id, uid: $0.uid, address: $0.address), isLeader: $0.uid == located.leader,
                client: client)
        }
        return members.filter(\.isLeader) + members.filter { !$0.isLeader }
    }

    /// Returns the first member for which `request` succeeds, or throws the first member's error.
    static func first<Value>(
        of members: [InspectedMember], _ request: (InspectedMember) async throws -> Value
    ) async throws -> (InspectedMember, Value) {
        var failure: FlotillaError?
        for member in members {
            do { return (member, try await request(member)) } catch let error as FlotillaError {
                failure = failure ?? error
            }
        }
        throw failure ?? FlotillaError(.unknownServer, "the cluster has no members yet")
    }

    /// Reads the start of the newest snapshot. Without a snapshot, the chunk's name has the index zero.
    func firstChunk() async throws -> SnapshotRead { try await readSnapshot(nil, at: 0) }

    /// Reads a chunk, and waits while the member is still writing the entries that a new snapshot refers to.
    private func readSnapshot(_ name: SnapshotName?, at offset: UInt64) async throws -> SnapshotRead {
        let giveUp = ContinuousClock.now + client.configuration.timeout
        while true {
            do { return try await client.readSnapshot(name, at: .file(offset: offset), of: place) } catch let error
                as FlotillaError where error.code == .busy && .now < giveUp
            {
                // The protocol has no request that waits for these writes.
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    func printSnapshot(from first: SnapshotRead, to output: ControlOutput) async throws {
        guard case .file(_, let length) = first.content else { return }
        var (decoder, content, offset) = (SnapshotDecoder(length: length), Optional(first.content), UInt64(0))
        var printer: StatePrinter?
        while true {
            switch try decoder.next() {
            case .needsBytes:
                if content == nil {
                    content = try await readSnapshot(first.name, at: offset).content
                }
                guard case .file(let bytes, _)? = content.take(), bytes.readableBytes > 0 else {
                    throw FlotillaError(.busy, "\(place.id) no longer has snapshot \(first.name); try again")
                }
                decoder.append(bytes)
                offset += UInt64(bytes.readableBytes)
            case .piece(.state(let chunk)):
                printer =
                    printer
                    ?? decoder.metadata.map {
                        StatePrinter(
                            index: $0.index, term: $0.term, time: $0.time, version: $0.machineVersion, to: output)
                    }
                try printer?.print(chunk)
            case .piece: break
            case .end: return try printer?.finish() ?? ()
            }
        }
    }

    func oldestEntry() async throws -> LogIndex {
        try await client.readLog(from: .zero, of: place, patience: .zero).first
    }

    /// Reads the next committed entries, and throws if the member has compacted them.
    func read(from index: LogIndex) async throws -> LogRead {
        let read = try await client.readLog(from: index, of: place, patience: .zero)
        guard read.first <= index, read.entries.readableBytes > 0 || read.committed < index else {
            throw FlotillaError(
                .refused, "\(place.id) has compacted entry \(index); its log begins with entry \(read.first)")
        }
        return read
    }

    /// Prints the entries that were committed at the time of `start`, which is the result of reading from `first`.
    func printLog(from start: LogRead, first: LogIndex, last: LogIndex?, _ context: ControlContext) async throws {
        if let last, last > start.committed { context.note("the committed log ends with entry \(start.committed)") }
        var printer = EntryPrinter(
            from: first, through: min(last ?? start.committed, start.committed), to: context.output)
        try printer.print(start.entries)
        while !printer.isAtEnd {
            let next = try await read(from: printer.next)
            guard next.committed >= printer.next else {
                throw FlotillaError(.busy, "\(place.id) has restarted; try again")
            }
            try printer.print(next.entries)
        }
    }
}
