import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A view of the entries that a member can send without disk I/O: the entries in its memory table, and those already
/// fetched from segments.
struct LogView: LogExtents {
    private let server: HostedServer

    init(_ server: HostedServer) { self.server = server }

    func extent(from first: LogIndex, through last: LogIndex, bytes: Int) -> (through: LogIndex, bytes: Int)? {
        if server.table.contains(first) { return server.table.extent(from: first, through: last, bytes: bytes) }
        return fetched(first)?.extent(from: first, through: last, bytes: bytes)
    }

    /// Returns the longest contiguously stored run of entries that starts at `first`. The range must have been returned
    /// by `extent(from:through:bytes:)`.
    func run(from first: LogIndex, through last: LogIndex) -> (last: LogIndex, bytes: ByteBuffer) {
        if server.table.contains(first) {
            let run = server.table.run(from: first, through: last)
            return (run.last, run.bytes)
        }
        guard let region = fetched(first) else { preconditionFailure("entries that are not at hand") }
        return (last, region.slice(from: first, through: last))
    }

    private func fetched(_ index: LogIndex) -> MemoryTable.Region? {
        for regions in server.segmentReads.fetched.reversed() {
            if let region = regions.last(where: { $0.first <= index && index <= $0.last }) { return region }
        }
        return nil
    }
}
