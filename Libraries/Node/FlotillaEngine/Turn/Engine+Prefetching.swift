import FlotillaConsensus
import FlotillaMachine
import FlotillaMemory
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Tells the `Prefetcher` the memory addresses of the members' state, and which members the engine will process next.
extension Engine {
    /// Whether the node has enough members to benefit from prefetching. The state of fewer than 32 members stays in the
    /// CPU cache anyway.
    private var isPrefetching: Bool { servers.slotCount >= 32 }

    /// Records the memory addresses of a busy member's state for prefetching. Called only once per second, because the
    /// addresses seldom change.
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

    /// Records the address of the end of the member's memory table for prefetching. Called after `bytes` bytes of
    /// entries were appended.
    func noteTail(of server: HostedServer, after bytes: Int) {
        guard isPrefetching else { return }
        let (owner, freeSpace, entries) = server.table.memoryOfTail(expecting: min(bytes, 512))
        prefetcher.note(.tail, owner, slot: server.slot)
        prefetcher.note(.tailFreeSpace, freeSpace, slot: server.slot)
        prefetcher.note(.tailEntries, entries, slot: server.slot)
    }

    /// Tells the prefetcher which members the frames in `buffer` are addressed to. The frames have not been validated
    /// yet.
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

    /// Tells the prefetcher which members are about to be notified that their entries are durable.
    func expectServers(of notices: [DurableNotice]) {
        guard isPrefetching else { return }
        prefetcher.expect(by: servers.guesses) { list in
            for notice in notices {
                if case .entries(let uid, _, _, _) = notice { list.add(uid, for: .stepAndSend) } else { list.skip() }
            }
        }
    }

    /// Tells the prefetcher which members `finishTurnOfServers` is about to process. Only members with entries to apply
    /// need prefetching, because the state that the other members need is already in the CPU cache.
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
        // The target member's UID is the first field of a `commands` frame, and the third field of a
        // `ConsensusAddress`.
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
