import FlotillaStorage
import FlotillaWire
import NIOCore

/// A file system that accepts every operation and stores nothing, so that the benchmark measures the write-ahead log
/// without disk I/O.
private final class NoFiles: FileSystem {
    private let handler: FileCompletionHandler

    init(_ handler: @escaping FileCompletionHandler) { self.handler = handler }

    func submit(_ operation: FileOperation, token: UInt64) {
        let value: FileValue =
            switch operation {
            case .open: .file(OpenFile(3))
            case .read: .count(0)
            case .size: .size(0)
            case .list: .names([])
            default: .done
            }
        handler(FileCompletion(token: token, result: .success(value)))
    }
}

/// Benchmarks the write-ahead log's work for an entry: assembling a batch, and reporting that the batch is durable.
let logPieces = [
    Piece(name: "log-append") { try appendToLog($0, servers: 1, entriesPerRecord: batchSize) },
    Piece(name: "log-append-spread") { try appendToLog($0, servers: 1_000, entriesPerRecord: 1) },
]

private func appendToLog(_ count: Int, servers: Int, entriesPerRecord: Int) throws {
    var settings = WALSettings(directory: "/wal")
    settings.fileBytes = 512 << 20
    settings.maxTotalBytes = 8 << 30
    let node = NodeID(high: 7, low: 1)
    let completions = CompletionQueue()
    let news = News()
    let log = WriteAheadLog(
        settings: settings, mode: .direct, start: WALStart(nodeID: node), fileSystem: NoFiles { completions.add($0) },
        handlers: WriteAheadLog.Handlers(
            durable: { notices, _ in news.durable += notices.count }, failure: { check(false, "\($0)") },
            prepare: { file, _ in news.wanted.append(file) }, remove: { _, _ in }))
    log.start()
    let files = AsyncFiles { NoFiles($0) }
    let preparer = WALFilePreparer(settings: settings, mode: .direct, nodeID: node)
    while let wanted = news.wanted.popLast() {
        log.fileReady(outcome(of: { try await preparer.prepare(wanted, salt: wanted.sequence, files: files) }))
        for completion in completions.take() { log.complete(completion) }
    }

    func append(_ records: [WALRecord]) {
        log.append(records)
        while case let ended = completions.take(), !ended.isEmpty { for one in ended { log.complete(one) } }
    }
    let name = try ClusterName("bench")
    let uids = (1...servers).map { ServerUID(high: 5, low: UInt64($0)) }
    for uid in uids {
        let creation = ServerCreation(
            uid: uid, clusterID: ClusterID(high: 3, low: uid.low), clusterName: name,
            id: ServerID(cluster: name, node: try NodeName("n1")), machine: "kv", machineConfiguration: ByteBuffer(),
            initial: ClusterConfiguration(members: []), createdAt: 1)
        append([.serverCreated(creation)])
    }
    var runs = uids.map { _ in EntryRun() }
    for first in stride(from: 0, to: count, by: batchSize) {
        let end = min(first + batchSize, count)
        let records = stride(from: first, to: end, by: entriesPerRecord).map { number in
            let (place, size) = (number % servers, min(entriesPerRecord, end - number))
            runs[place].clear()
            let next = runs[place].last.next
            for _ in 0..<size { runs[place].append(value) }
            return WALRecord.entries(
                EntriesRecord(
                    uid: uids[place], epoch: .zero, first: next, count: size, lastTerm: 1, bytes: runs[place].bytes))
        }
        measured { append(records) }
    }
    check(news.durable >= count / batchSize, "\(news.durable) batches are durable")
}

private final class News {
    var wanted: [WantedFile] = []
    var durable = 0
}
