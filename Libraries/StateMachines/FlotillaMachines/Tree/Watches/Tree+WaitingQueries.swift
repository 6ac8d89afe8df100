import FlotillaMachine
import FlotillaWire
import NIOCore

extension Tree: MachineWithWatches {
    /// Returns the query to retry later if `query` waits for changes and none match yet. Returns `nil` if the query
    /// should be answered immediately.
    ///
    /// The returned query starts after the current revision, so the history that was checked here is not scanned again.
    package static func queryToRepeat(for query: ByteBuffer, in host: HostedMachine) -> ByteBuffer? {
        var reader = WireReader(query)
        // A decoding error can be ignored here, because answering the query reports the error.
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
