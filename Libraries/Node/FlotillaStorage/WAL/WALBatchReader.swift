import FlotillaWire
import NIOCore

/// A record that was read from a batch.
struct WALReadRecord {
    /// The content of a record.
    enum Content {
        case item(WALItem)
        /// A record whose payload is corrupted, although its envelope (header) is intact.
        case unreadable
        /// A record of log entries, with the first index of each term and the cluster configurations among the entries.
        case entries(
            EntriesRecord, runs: [(first: LogIndex, term: Term)],
            configurations: [(index: LogIndex, configuration: ClusterConfiguration)])
    }

    let content: Content
    let offset: Int
    let checksum: UInt32
}

/// Reads a batch whose header is valid, and verifies every byte of the batch.
struct WALBatchReader {
    private let image: WALBatchImage
    private let header: WALBatchHeader
    /// The records whose envelopes (headers) are intact. A record of entries is included only if it has no corruption
    /// at all.
    private(set) var records: [WALReadRecord] = []
    /// The corruption that was found.
    private(set) var corruptions: [Corruption] = []

    init(_ image: WALBatchImage, header: WALBatchHeader) {
        self.image = image
        self.header = header
        read()
    }

    /// Whether the batch is intact, apart from harmless corruption.
    var isWhole: Bool { corruptions.allSatisfy(\.isHarmless) }

    private var end: Int { Int(header.length) }

    private mutating func read() {
        var next = WALBatchHeader.byteCount
        var rolling: UInt32 = 0
        for _ in 0..<header.recordCount {
            guard let (envelope, checksum) = envelope(at: next) else {
                corruptions.append(image.corruption(.recordEnvelope, at: next, length: max(0, end - next)))
                return
            }
            rolling = withUnsafeBytes(of: checksum.littleEndian) { Checksum.crc32c($0, continuing: rolling) }
            readRecord(envelope, checksum: checksum, at: next)
            let payloadEnd = next + WALRecordEnvelope.byteCount + Int(envelope.payloadLength)
            next += WALRecordEnvelope.span(payload: Int(envelope.payloadLength))
            checkPadding(payloadEnd..<next)
        }
        if rolling != header.recordsChecksum || next != end {
            corruptions.append(image.corruption(.recordEnvelope, at: 0, length: Int(header.length)))
        }
        checkPadding(end..<header.paddedLength)
    }

    private func envelope(at next: Int) -> (envelope: WALRecordEnvelope, checksum: UInt32)? {
        guard next + WALRecordEnvelope.byteCount <= end,
            let found = WALRecordEnvelope.load(from: image, at: next),
            next + WALRecordEnvelope.span(payload: Int(found.envelope.payloadLength)) <= end
        else { return nil }
        return found
    }

    private mutating func checkPadding(_ range: Range<Int>) {
        guard !UnsafeRawBufferPointer(rebasing: image.bytes[range]).isZero else { return }
        corruptions.append(image.corruption(.padding, at: range.lowerBound, length: range.count))
    }

    private mutating func readRecord(_ envelope: WALRecordEnvelope, checksum: UInt32, at place: Int) {
        let server = envelope.uid == .none ? nil : envelope.uid
        let start = place + WALRecordEnvelope.byteCount
        let payload = start..<start + Int(envelope.payloadLength)
        guard let kind = WALRecordKind(rawValue: envelope.kind) else {
            addUnreadable(payload, of: server, checksum: checksum, at: place)
            return
        }
        if kind == .entries {
            readEntries(envelope, payload, checksum: checksum, at: place)
            return
        }
        let bytes = UnsafeRawBufferPointer(rebasing: image.bytes[payload])
        guard Checksum.crc32c(bytes) == envelope.payloadChecksum,
            let item = try? WALPayload.decode(kind, uid: envelope.uid, from: ByteBuffer(bytes: bytes))
        else {
            addUnreadable(payload, of: server, checksum: checksum, at: place)
            return
        }
        records.append(WALReadRecord(content: .item(item), offset: place, checksum: checksum))
    }

    private mutating func addUnreadable(_ payload: Range<Int>, of server: ServerUID?, checksum: UInt32, at place: Int) {
        corruptions.append(image.corruption(.recordPayload, at: place, length: payload.count, server: server))
        records.append(WALReadRecord(content: .unreadable, offset: place, checksum: checksum))
    }

    private mutating func readEntries(
        _ envelope: WALRecordEnvelope, _ payload: Range<Int>, checksum: UInt32, at place: Int
    ) {
        var run = WALEntriesReader(image, uid: envelope.uid, payload: payload)
        run.read()
        corruptions.append(contentsOf: run.corruptions)
        guard run.corruptions.isEmpty else { return }
        guard run.checksum == envelope.payloadChecksum, let record = run.record else {
            corruptions.append(
                image.corruption(.recordPayload, at: place, length: payload.count, server: envelope.uid))
            return
        }
        let content = WALReadRecord.Content.entries(
            record, runs: run.runs, configurations: run.configurations)
        records.append(WALReadRecord(content: content, offset: place, checksum: checksum))
    }
}
