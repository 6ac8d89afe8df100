import FlotillaConsensus
import FlotillaMachine
import FlotillaMemory
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Tells the `Prefetcher` where servers are in memory, and which of them come next.
extension Kernel {
    /// Fewer servers stay in the processor's cache.
    private var isPrefetching: Bool { servers.slotCount >= 32 }

    /// Notes where the state of a busy server is. Called once a second, since it seldom moves.
    func noteMemory(of server: HostedServer) {
        guard isPrefetching else { return }
        let slot = server.slot
        prefetcher.note(.slot, servers.memory(ofSlot: slot), slot: slot)
        prefetcher.note(.steps, server.memoryOfSteps, slot: slot)
        prefetcher.note(.progress, server.core.memory, slot: slot)
        prefetcher.note(.members, MemoryRange(of: server.members), slot: slot)
        prefetcher.note(.commands, server.memoryOfCommands, slot: slot)
        prefetcher.note(.table, server.table.memory, slot: slot)
        prefetcher.note(.pendingReplies, server.pending.memory, slot: slot)
        prefetcher.note(.machine, MemoryRange(of: server.machine, bytes: 128), slot: slot)
        prefetcher.note(state: server.machine.memory, slot: slot)
    }

    /// Notes where a server's memory table ends, after so many bytes were appended.
    func noteTail(of server: HostedServer, after bytes: Int) {
        guard isPrefetching else { return }
        let (owner, freeSpace, entries) = server.table.memoryOfTail(expecting: min(bytes, 512))
        prefetcher.note(.tail, owner, slot: server.slot)
        prefetcher.note(.tailFreeSpace, freeSpace, slot: server.slot)
        prefetcher.note(.tailEntries, entries, slot: server.slot)
    }

    /// Expects the servers that the frames in a buffer are for. The frames are not verified yet.
    func expectServers(ofFrames buffer: ByteBuffer) {
        guard isPrefetching else { return }
        buffer.withUnsafeReadableBytes { bytes in
            prefetcher.expect(by: servers.guesses) { list in
                var start = 0
                while bytes.count - start >= FrameHeader.byteCount {
                    let length = UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: start, as: UInt32.self))
                    let end = start + 4 + Int(length)
                    guard end <= bytes.count, end >= start + FrameHeader.byteCount else { return }
                    list.add(serverOfFrame: UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
                    start = end
                }
            }
        }
    }

    /// Expects the servers whose entries have become durable.
    func expectServers(of notices: [DurableNotice]) {
        guard isPrefetching else { return }
        prefetcher.expect(by: servers.guesses) { list in
            for notice in notices {
                if case .entries(let uid, _, _, _) = notice { list.add(uid, for: .stepAndSend) } else { list.skip() }
            }
        }
    }

    /// Expects the servers whose turn ends. Only those that apply entries need more than they have just needed.
    func expectDirtyServers() {
        guard isPrefetching else { return }
        prefetcher.expect(by: servers.guesses) { [dirtyServers] list in
            for server in dirtyServers {
                if server.applied < server.core.commitIndex {
                    list.add(slot: server.slot, for: server.core.role == .leader ? .applyAndReply : .apply)
                } else {
                    list.skip()
                }
            }
        }
    }
}

extension Prefetcher.List {
    @inline(__always)
    fileprivate mutating func add(serverOfFrame frame: UnsafeRawBufferPointer) {
        // The server comes first in a frame of commands, and third in a `ConsensusAddress`.
        let (offset, work): (Int, Prefetcher.Work) =
            switch frame[4] {
            case FrameType.commands.rawValue: (FrameHeader.byteCount, .propose)
            case FrameType.appendEntries.rawValue: (FrameHeader.byteCount + 32, .accept)
            case FrameType.appendReply.rawValue, FrameType.commitNotice.rawValue: (FrameHeader.byteCount + 32, .step)
            default: (frame.count, .step)
            }
        guard offset + 16 <= frame.count else { return skip() }
        let high = UInt64(littleEndian: frame.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        let low = UInt64(littleEndian: frame.loadUnaligned(fromByteOffset: offset + 8, as: UInt64.self))
        add(ServerUID(high: high, low: low), for: work)
    }
}
