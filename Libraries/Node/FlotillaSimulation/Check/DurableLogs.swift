import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks each server's durable state, independently of what the server believes. It uses only the records that a node
/// hands to its write-ahead log, and the notices that the log returns.
struct DurableLogs {
    /// Entries on their way to the disk.
    private struct Written {
        var epoch: LogEpoch
        var first: LogIndex
        var lines: [LogLine]

        var last: LogIndex { first + (lines.count - 1) }
    }

    private struct Server {
        var hardState: HardState
        var lines: [LogLine]
        /// The index of the newest snapshot that was recovered, or whose record is durable.
        var snapshot = LogIndex.zero
        /// In the order in which they were handed over.
        var written: [Written] = []

        /// Marks the first `count` entries of the oldest batch as durable.
        mutating func land(_ count: Int) {
            let batch = written[0]
            // After a snapshot that superseded the log, the entries resume at a later index.
            while UInt64(lines.count) + 1 < batch.first.rawValue { lines.append(.covered) }
            let start = Int(batch.first.rawValue) - 1
            let landed = batch.lines.prefix(count)
            // Entries that are rewritten into a later file don't truncate the entries after them, even if only part of
            // the batch is durable.
            let isRepeated =
                start + count <= lines.count
                && zip(lines[start...], landed).allSatisfy { $0 == $1 || $0 == .covered }
            lines.replaceSubrange(start..<(isRepeated ? start + count : lines.count), with: landed)
            if count == batch.lines.count {
                written.removeFirst()
            } else {
                written[0].first = batch.first + count
                written[0].lines.removeFirst(count)
            }
        }
    }

    private var servers: [ServerUID: Server] = [:]

    /// A process has read a server from its disk.
    ///
    /// - Parameter stored: the entries before those in the server's in-memory table.
    mutating func recovered(_ server: RecoveredServer, stored: [LogLine]) {
        servers[server.creation.uid] = Server(
            hardState: server.hardState,
            lines: server.table.isEmpty
                ? stored
                : stored
                    + server.table.slices(from: server.table.firstIndex, through: server.table.lastIndex).flatMap(
                        LogLine.read),
            snapshot: server.snapshot.index)
    }

    /// Records were handed to the log.
    mutating func handedOver(_ records: [WALRecord]) {
        for record in records {
            switch record {
            case .serverCreated(let creation): servers[creation.uid] = Server(hardState: .initial, lines: [])
            case .entries(let run):
                servers[run.uid]?.written.append(
                    Written(epoch: run.epoch, first: run.first, lines: LogLine.read(run.bytes)))
            default: break
            }
        }
    }

    /// The log has said what is durable.
    mutating func became(_ notices: [DurableNotice]) {
        for notice in notices {
            switch notice {
            case .hardState(let uid, let state): servers[uid]?.hardState = state
            case .entries(let uid, let epoch, let through, _): landed(uid, epoch: epoch, through: through)
            case .snapshotFloor(let uid, let index): servers[uid]?.snapshot = index
            case .serverCreated, .serverDeleted, .peer, .fileClosed: break
            }
        }
    }

    private mutating func landed(_ uid: ServerUID, epoch: LogEpoch, through: LogIndex) {
        while let batch = servers[uid]?.written.first {
            // Records of one server stay in order, so those of earlier epochs are there too.
            if batch.epoch < epoch || (batch.epoch == epoch && batch.last <= through) {
                servers[uid]?.land(batch.lines.count)
            } else if batch.epoch == epoch, batch.first <= through {
                return servers[uid]?.land(through - batch.first + 1) ?? ()
            } else {
                return
            }
        }
    }

    /// The term and vote of a server as they are on disk.
    func hardState(of server: ServerUID) -> HardState? { servers[server]?.hardState }

    /// The index through which a snapshot replaces a server's log on disk.
    func snapshot(of server: ServerUID) -> LogIndex { servers[server]?.snapshot ?? .zero }

    /// The entry that a server has on disk at an index.
    func line(of server: ServerUID, at index: LogIndex) -> LogLine? {
        guard let lines = servers[server]?.lines, index > .zero, index.rawValue <= UInt64(lines.count) else {
            return nil
        }
        let line = lines[Int(index.rawValue) - 1]
        return line == .covered ? nil : line
    }
}
