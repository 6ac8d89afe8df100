import FlotillaMachine
import FlotillaWire
import NIOCore

extension Tree: MachineWithWatches {
    /// The new query begins after the newest revision, so that its answer need not scan what was checked here.
    package static func queryToRepeat(for query: ByteBuffer, in host: HostedMachine) -> ByteBuffer? {
        var reader = WireReader(query)
        // A query that can't be read gets its error when it is answered.
        guard query.readableBytesView.last == 1, case .changes(var request)? = try? Query(from: &reader),
            reader.remaining == 1, let tree = (host as? MachineHost<Tree>)?.state, !tree.hasNews(for: request)
        else { return nil }
        request.start = max(request.start, Position(revision: tree.revision + 1))
        request.waitsForNews = true
        var later = ByteBufferAllocator().buffer(capacity: query.readableBytes)
        Query.changes(request).encode(into: &later)
        return later
    }

    private func hasNews(for request: ChangeRequest) -> Bool {
        request.start.revision < history.kept
            || request.ranges.contains { records.hasChanged($0, after: request.start.revision - 1) }
    }
}
