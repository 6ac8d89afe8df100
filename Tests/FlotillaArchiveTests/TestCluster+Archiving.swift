import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaTestNode
import FlotillaWire
import NIOCore

extension TestCluster {
    /// Returns the script of a member that responds to the archiver's requests.
    ///
    /// - Parameters:
    ///   - taking: the response to a request for a new snapshot.
    ///   - reading: the response to a request for a chunk of the newest snapshot.
    ///   - log: the response to a request for the entries from an index on. By default, the response has no entries.
    func archiveScript(
        taking: @escaping @Sendable () -> ClientResponse = { .done },
        reading: @escaping @Sendable (SnapshotPosition) -> ClientResponse,
        log: @escaping @Sendable (LogIndex) -> ClientResponse = { _ in
            .archive(.log(LogRead(first: 1, committed: .zero, entries: ByteBuffer())))
        }
    ) -> TestNode.Script {
        let leads = leads(KeyValue())
        return { received in
            guard case .request(let request) = received else { return leads(received) }
            switch request {
            case .takeSnapshot: return [.respond(taking())]
            case .archive(.readSnapshot(_, _, let position)): return [.respond(reading(position))]
            case .archive(.readLog(_, let index, _)): return [.respond(log(index))]
            default: return leads(received)
            }
        }
    }
}

extension ClientResponse {
    /// Returns the response to a snapshot read, for a snapshot whose file and entries each fit into one response.
    static func chunk(
        at position: SnapshotPosition, of metadata: SnapshotMetadata, _ stream: (file: ByteBuffer, entries: ByteBuffer)
    ) -> ClientResponse {
        let content: SnapshotPart.Content =
            switch position {
            case .file: .file(bytes: stream.file, length: UInt64(stream.file.readableBytes))
            case .entries: .entries(stream.entries, more: false)
            }
        let name = SnapshotName(index: metadata.index, term: metadata.term)
        return .archive(
            .snapshot(
                SnapshotRead(name: name, position: position, content: content, machineConfiguration: ByteBuffer())))
    }

    /// Returns the response of a member that has no snapshot.
    static func noSnapshot(at position: SnapshotPosition) -> ClientResponse {
        let none = SnapshotName(index: .zero, term: .zero)
        return .archive(
            .snapshot(SnapshotRead(name: none, position: position, content: .gone, machineConfiguration: ByteBuffer())))
    }
}

extension [Received] {
    /// The number of requests for a new snapshot.
    var takings: Int {
        count(where: { if case .request(.takeSnapshot) = $0 { true } else { false } })
    }

    /// The number of requests that start reading the newest snapshot.
    var readings: Int {
        count(where: { if case .request(.archive(.readSnapshot(_, nil, _))) = $0 { true } else { false } })
    }

    /// The number of requests for log entries.
    var logReadings: Int {
        count(where: { if case .request(.archive(.readLog)) = $0 { true } else { false } })
    }
}
