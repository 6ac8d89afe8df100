import FlotillaMachine
import FlotillaWire
import NIOCore

/// A wrapper that checks a state machine for divergence. After each entry, the wrapper compares a running hash of all
/// entries and replies (the *chain*) with the hash that other members had at the same entry.
final class AuditedMachine: WrappedMachine {
    private let cluster: String
    private let ledger: ApplyLedger
    private let owner: Int
    private var last: LogIndex = .zero
    private var chain: UInt64 = 0
    /// Whether a restore is in progress: the first chunk of a snapshot has arrived, but `finishRestore` has not run.
    private var isRestoring = false

    /// The versions that this node is allowed to run. The wrapped state machine may support more.
    private let runnable: ClosedRange<MachineVersion>

    init(
        _ machine: HostedMachine, versions: ClosedRange<MachineVersion> = 0...0, cluster: String, owner: Int,
        ledger: ApplyLedger
    ) {
        runnable = versions
        self.cluster = cluster
        self.owner = owner
        self.ledger = ledger
        super.init(wrapping: machine)
    }

    override func apply(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        guard let (place, needed) = firstBeyond(entries) else {
            return try applyRun(entries, version: &version, replies: &replies, effects: &effects)
        }
        if let before = entries.getSlice(at: entries.readerIndex, length: place.offset), place.offset > 0 {
            _ = try applyRun(before, version: &version, replies: &replies, effects: &effects)
        }
        throw MachineFailure(index: place.index, needs: needed, of: runnable)
    }

    /// Returns the first entry that switches the cluster to a state machine version that this node cannot run, or `nil`
    /// if there is none.
    private func firstBeyond(
        _ entries: ByteBuffer
    ) -> (place: (index: LogIndex, offset: Int), version: MachineVersion)? {
        var rest = entries
        while let header = rest.withUnsafeReadableBytes({ Self.header($0) }) {
            let body = rest.readerIndex + EntryHeader.byteCount
            if header.kind == .noop, header.bodyLength >= 4,
                let number: UInt32 = rest.getInteger(at: body, endianness: .little),
                MachineVersion(number) > runnable.upperBound
            {
                return ((header.index, rest.readerIndex - entries.readerIndex), MachineVersion(number))
            }
            rest.moveReaderIndex(forwardBy: min(header.entryLength, rest.readableBytes))
        }
        return nil
    }

    private func applyRun(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        // Always collect replies, even if no client is waiting for them, because they are part of the hash that members
        // compare.
        let areKept = replies?.areKept ?? false
        var all = areKept ? replies : Replies()
        let before = all?.ends.count ?? 0
        let old = version
        let reached = try machine.apply(entries, version: &version, replies: &all, effects: &effects)
        if version < old {
            ledger.fail("node \(owner + 1) falls back from version \(old) of the machine of \(cluster) to \(version)")
        }
        if let all { audit(entries, replies: all, from: before) }
        requestSnapshots(&effects)
        if areKept { replies = all } else if let all { replies?.add(all) }
        return reached
    }

    /// The number of entries by which the release cursor trails the last applied entry. Entries up to the cursor may be
    /// compacted.
    private static let cursorLag: UInt64 = 8

    /// Requests a checkpoint after each batch of applied entries, and advances the release cursor so that the
    /// checkpoint can become a snapshot a few entries later. The kernel decides how many of the requested checkpoints
    /// it takes.
    private func requestSnapshots(_ effects: inout Effects) {
        effects.checkpoint(at: last)
        if last.rawValue > Self.cursorLag { effects.releaseCursor(at: LogIndex(last.rawValue - Self.cursorLag)) }
    }

    private func audit(_ entries: ByteBuffer, replies: Replies, from before: Int) {
        var rest = entries
        var position = before
        while let header = rest.withUnsafeReadableBytes({ Self.header($0) }), position < replies.ends.count {
            if header.index != last.next {
                ledger.fail("node \(owner + 1) applies entry \(header.index) of \(cluster) after entry \(last)")
            }
            last = header.index
            if !Self.isAsItWasMade(header, rest) {
                ledger.fail(
                    "node \(owner + 1) applies other bytes as entry \(header.index) of \(cluster) than were sent")
            }
            let start = position == 0 ? 0 : replies.ends[position - 1]
            let reply = replies.bytes.getSlice(at: start, length: replies.ends[position] - start) ?? ByteBuffer()
            mix(UInt64(header.kind.rawValue) << 32 | UInt64(header.bodyChecksum))
            mix(UInt64(reply.withUnsafeReadableBytes { Checksum.crc32c($0) }))
            ledger.applied(cluster, header.index, term: header.term, chain: chain, by: owner)
            rest.moveReaderIndex(forwardBy: min(header.entryLength, rest.readableBytes))
            position += 1
        }
    }

    private static func header(_ bytes: UnsafeRawBufferPointer) -> EntryHeader? {
        guard bytes.count >= EntryHeader.byteCount, let base = bytes.baseAddress else { return nil }
        return EntryHeader.loadTrusted(from: base)
    }

    private static func isAsItWasMade(_ header: EntryHeader, _ entries: ByteBuffer) -> Bool {
        guard
            let body = entries.getSlice(at: entries.readerIndex + EntryHeader.byteCount, length: Int(header.bodyLength))
        else { return false }
        return body.withUnsafeReadableBytes { Checksum.crc32c($0) } == header.bodyChecksum
    }

    private func mix(_ word: UInt64) {
        chain = (chain ^ word) &* 0x9e37_79b9_7f4a_7c15
        chain ^= chain >> 31
    }

    override func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        if ledger.queryNanoseconds > 0 { ledger.worked[owner, default: 0] += ledger.queryNanoseconds }
        return try machine.answer(query, at: context, into: &buffer)
    }

    override func answerFromMemory(
        _ query: ByteBuffer, entry: (LogIndex) -> ByteBuffer?, into buffer: inout ByteBuffer
    ) -> Bool {
        // Only `answer` simulates the duration of a query.
        ledger.queryNanoseconds == 0 && machine.answerFromMemory(query, entry: entry, into: &buffer)
    }

    override var versions: ClosedRange<MachineVersion> { runnable }

    // MARK: Snapshots

    /// Returns a snapshot whose first chunk holds the last applied index and the running hash. The wrapped state
    /// machine's chunks follow.
    override func freeze() -> StateSnapshot? {
        guard let snapshot = machine.freeze() else { return nil }
        let (last, chain) = (last, chain)
        return StateSnapshot(from: true) { isFirst in
            guard isFirst else { return try snapshot.next() }
            isFirst = false
            var piece = ByteBuffer()
            piece.writeLittle(last.rawValue)
            piece.writeLittle(chain)
            return piece
        } liveIndexes: {
            snapshot.liveIndexes()
        }
    }

    override func restore(_ piece: ByteBuffer) throws(WireError) {
        guard !isRestoring else { return try machine.restore(piece) }
        isRestoring = true
        var reader = WireReader(piece)
        last = try reader.index()
        chain = try reader.integer()
        guard reader.remaining == 0 else { throw WireError(.malformed, "bytes after the chain") }
    }

    override func finishRestore() throws(WireError) {
        guard isRestoring else { throw WireError(.truncated, "the piece with the chain is missing") }
        isRestoring = false
        try machine.finishRestore()
        ledger.restored(cluster, last, chain: chain, by: owner)
    }
}
