import FlotillaMachine
import FlotillaWire
import NIOCore

@testable import FlotillaEngine
@testable import FlotillaKernel

extension HostedServer {
    /// Corrupts the state machine's state, as faulty memory would, by applying a command that is not in the Raft log.
    func spoil(with command: some WireCodable, at index: LogIndex? = nil) throws {
        var body = ByteBuffer()
        CommandPrefix().encode(into: &body)
        command.encode(into: &body)
        let header = EntryHeader(
            kind: .command, bodyLength: UInt32(body.readableBytes), index: index ?? applied, term: appliedTerm, time: 1,
            bodyChecksum: body.withUnsafeReadableBytes { Checksum.crc32c($0) })
        var entry = ByteBuffer()
        entry.writeWithUnsafeMutableBytes(minimumWritableBytes: EntryHeader.byteCount) { bytes in
            guard let base = bytes.baseAddress else { return 0 }
            header.store(to: base)
            return EntryHeader.byteCount
        }
        entry.writeImmutableBuffer(body)
        var version = machineVersion
        var replies: Replies?
        var effects = Effects()
        _ = try machine.apply(entry, version: &version, replies: &replies, effects: &effects)
    }
}
