import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks each member's durable state independently of the member's own bookkeeping. The only inputs are the records
/// that a node submits to its write-ahead log and the durability notices that the log returns.
struct DurableLogs {
    /// A batch of entries that has been submitted to the write-ahead log but is not yet durable.
    private struct Written {
        var epoch: LogEpoch
        var first: LogIndex
        var lines: [LogLine]

        var last: LogIndex { first + (lines.count - 1) }
    }

    private struct Server {
        var hardState: HardState
        var lines: [LogLine]
        /// The last index covered by the member's newest snapshot that was either recovered from disk or named in a
        /// record for the write-ahead log. A snapshot's file is durable before that record is submitted.
        var snapshot = LogIndex.zero
        /// The batches that are not yet durable, in submission order.
        var written: [Written] = []

        /// Marks the first `count` entries of the oldest batch as durable.
        mutating func land(_ count: Int) {
            let batch = written[0]
            // Fill the gap that arises when a snapshot has replaced the log and the entries resume at a later index.
            while UInt64(lines.count) + 1 < batch.first.rawValue { lines.append(.covered) }
            let start = Int(batch.first.rawValue) - 1
            let landed = batch.lines.prefix(count)
            // Detect entries that the write-ahead log has only copied into a newer file. Unlike a conflicting append,
            // such a copy does not truncate the entries that follow, even if only part of the batch is durable.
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

    /// Resets a member's durable state to the state that its node has recovered from disk.
    ///
    /// - Parameter stored: The entries that precede those in the member's memory table.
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

    /// Records the new members, entries and snapshots that were submitted to the write-ahead log.
    mutating func handedOver(_ records: [WALRecord]) {
        for record in records {
            switch record {
            case .serverCreated(let creation): servers[creation.uid] = Server(hardState: .initial, lines: [])
            case .entries(let run):
                servers[run.uid]?.written.append(
                    Written(epoch: run.epoch, first: run.first, lines: LogLine.read(run.bytes)))
            case .snapshotFloor(let uid, let index, _) where index > snapshot(of: uid): servers[uid]?.snapshot = index
            default: break
            }
        }
    }

    /// Updates the durable state from the write-ahead log's durability notices.
    mutating func became(_ notices: [DurableNotice]) {
        for notice in notices {
            switch notice {
            case .hardState(let uid, let state): servers[uid]?.hardState = state
            case .entries(let uid, let epoch, let through, _): landed(uid, epoch: epoch, through: through)
            case .snapshotFloor, .serverCreated, .serverDeleted, .peer, .fileClosed: break
            }
        }
    }

    private mutating func landed(_ uid: ServerUID, epoch: LogEpoch, through: LogIndex) {
        while let batch = servers[uid]?.written.first {
            // A member's records are written in order, so batches from before its last log truncation (an earlier
            // epoch) are durable too.
            if batch.epoch < epoch || (batch.epoch == epoch && batch.last <= through) {
                servers[uid]?.land(batch.lines.count)
            } else if batch.epoch == epoch, batch.first <= through {
                return servers[uid]?.land(through - batch.first + 1) ?? ()
            } else {
                return
            }
        }
    }

    /// Returns the member's durable term and vote.
    func hardState(of server: ServerUID) -> HardState? { servers[server]?.hardState }

    /// Returns the last index that the member's durable snapshot covers, or zero if there is no snapshot.
    func snapshot(of server: ServerUID) -> LogIndex { servers[server]?.snapshot ?? .zero }

    /// Returns the member's durable entry at `index`, or `nil` if there is none or a snapshot covers it.
    func line(of server: ServerUID, at index: LogIndex) -> LogLine? {
        guard let lines = servers[server]?.lines, index > .zero, index.rawValue <= UInt64(lines.count) else {
            return nil
        }
        let line = lines[Int(index.rawValue) - 1]
        return line == .covered ? nil : line
    }
}
