import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a running node with frames that contain boundary values in their numeric fields.
@Suite struct EdgeNumberTests {
    private static let longEdges: [UInt64] = [0, 1, 1 << 62, 1 << 63, .max]
    private static let shortEdges: [UInt32] = [0, 1, 1 << 30, 1 << 31, .max]

    /// Returns copies of `frame` with one boundary value each, grouped by byte offset. The offsets cover the length
    /// field and everything after the frame's type.
    private func variants(of frame: [UInt8]) -> [[[UInt8]]] {
        ([0] + Array(8..<frame.count)).map { place in
            var variants: [[UInt8]] = []
            if place + 4 <= frame.count { variants += Self.shortEdges.map { frame.with($0, at: place) } }
            if place > 0, place + 8 <= frame.count { variants += Self.longEdges.map { frame.with($0, at: place) } }
            return variants
        }
    }

    /// Returns the peak virtual memory size of the process in KiB, or zero if the platform does not report it.
    private func peakMemory() -> Int {
        let status = (try? String(contentsOfFile: "/proc/self/status", encoding: .utf8)) ?? ""
        let line = status.split(separator: "\n").first { $0.hasPrefix("VmPeak:") }
        return line?.split(whereSeparator: \.isWhitespace).dropFirst().first.flatMap { Int($0) } ?? 0
    }

    @Test(arguments: FrameVector.all, FrameRig.Sender.allCases)
    func `boundary values in frames harm no other cluster`(vector: FrameVector, sender: FrameRig.Sender) throws {
        let memory = peakMemory()
        var rig = try FrameRig()
        var spares = 8
        for variants in variants(of: rig.frame(of: vector)) {
            for frame in variants { try rig.send(frame, by: sender) }
            rig.fleet.settle()
            // Some frames legitimately delete or disable their target cluster, so start again with a new rig.
            guard rig.isSpent, spares > 0 else { continue }
            #expect(rig.servesOther())
            spares -= 1
            rig = try FrameRig()
        }
        rig.fleet.run(milliseconds: 1_500)
        #expect(rig.servesOther())
        // Trusting an unchecked 32-bit length or count would allocate at least 4 GiB.
        #expect(peakMemory() - memory < 3 << 20)
    }

    @Test func `many sample frames exist`() { #expect(FrameVector.all.count > 90) }

    @Test func `boundary values in a node's hello harm no cluster`() throws {
        var rig = try FrameRig()
        for variants in variants(of: rig.hello()) {
            for frame in variants {
                // Send the hello twice, because the second hello is compared with the values stored from the first.
                for _ in 0..<2 {
                    let link = rig.kernel.engine.accepted().id
                    var buffer = ByteBuffer(bytes: frame)
                    // Ignore protocol errors, because many of these numbers are invalid.
                    try? rig.kernel.engine.receive(&buffer, on: link)
                    rig.kernel.engine.closed(link, reason: "the next one comes")
                }
            }
            rig.fleet.settle()
            // A shifted row has its format level 4 where its mark belongs. That is a valid order to forget this node.
            #expect(rig.kernel.isForgotten || rig.servesOther())
            rig = try FrameRig()
        }
    }

    @Test func `boundary values in an entry neither harm another cluster nor overflow the log clock`() throws {
        for edge in Self.longEdges {
            for field in [8, 16, 24] {
                let rig = try FrameRig()
                let server = try #require(rig.fleet.server("kv", on: 1))
                let last = server.core.lastIndex
                let term = server.core.term.next
                var entry = [UInt8](repeating: 0, count: EntryHeader.byteCount)
                entry.withUnsafeMutableBytes { bytes in
                    guard let base = bytes.baseAddress else { return }
                    let header = EntryHeader(
                        kind: .noop, bodyLength: 0, index: last.next, term: term, time: 5, bodyChecksum: 0)
                    header.store(to: base)
                    base.storeBytes(of: edge.littleEndian, toByteOffset: field, as: UInt64.self)
                    let checksum = Checksum.crc32c(base, count: 36)
                    base.storeBytes(of: checksum.littleEndian, toByteOffset: 36, as: UInt32.self)
                }
                let append = AppendEntries(
                    term: term, previousIndex: last, previousTerm: server.core.lastTerm, commitIndex: last, count: 1)
                try rig.send(.appendEntries(append), entry)
                rig.fleet.run(milliseconds: 1_500)
                #expect(server.logClock.time <= Int64.max)
                #expect(rig.servesOther())
            }
        }
    }

    @Test func `messages with an implausibly high term are ignored, and the cluster keeps a leader`() throws {
        for edge in [1 << 33, 1 << 62] as [UInt64] {
            let rig = try FrameRig()
            let request = VoteRequest(kind: .transfer, term: Term(edge), lastIndex: 1_000, lastTerm: Term(edge))
            try rig.send(.voteRequest(request))
            try rig.send(.appendReply(AppendReply(term: Term(edge), outcome: .stale)))
            try rig.send(.commitNotice(CommitNotice(term: Term(edge), commitIndex: 1)))
            #expect(rig.fleet.run { rig.fleet.leader(of: "kv") != nil })
            #expect(rig.fleet.server("kv", on: 1)?.core.term.rawValue ?? 0 < 100)
        }
    }

    @Test func `an impossibly high incarnation recovered from disk does not lock out the peer`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 100)
        fleet.kill(fleet[1])
        let other = fleet[2]
        fleet[1].log.append(
            .peer(
                KnownPeer(
                    nodeID: other.id, name: other.name, address: other.address, incarnation: Incarnation(.max))))
        try fleet.restart(fleet[1])
        #expect(fleet.run { fleet[1].kernel.peersByID[other.id]?.isUp == true })
    }

    @Test func `the memory reserved for a frame is at most four times the bytes received so far`() {
        func room(_ length: UInt32, come: Int) -> Int? {
            var buffer = ByteBuffer(integer: length, endianness: .little)
            buffer.writeRepeatingByte(0, count: come - 4)
            return Engine.expectedLength(of: buffer)
        }
        #expect(room(.max, come: 4) == 16)
        #expect(room(16 << 20, come: 100_000) == 400_000)
        #expect(room(1_000, come: 500) == 1_004, "the whole frame")
        #expect(room(.max, come: 8 << 20) == Limits.frameBytes + 4)
        #expect(Engine.expectedLength(of: ByteBuffer(bytes: [1, 2])) == nil)
    }
}
