import FlotillaStorage

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Faults that tests and the fault injector cause on a disk.
extension SimulatedDisk {
    /// Makes the next fsync or synchronous write fail with EIO.
    ///
    /// - Parameter marksClean: Whether the operating system marks the unwritten data as clean. Readers then still see
    ///   the data, later fsyncs succeed without writing it, and a power failure loses it.
    package func failNextSync(marksClean: Bool) { planned.planSync(marksClean ? .marksClean : .staysDirty) }

    /// Makes the next write fail with `errno`. Any of the write's sectors may still be written.
    package func failNextWrite(_ errno: Int32 = EIO) { planned.planWrite(errno) }

    /// Makes the next read fail with EIO.
    package func failNextRead() { planned.planRead() }

    /// Flips a bit, in the cache and on the disk. The offset must be within the file.
    package func flipBit(_ path: String, offset: Int, bit: Int) {
        guard let file = file(at: path) else { return }
        file.corrupt(offset..<offset + 1) { $0[0] ^= 1 << UInt8(bit & 7) }
        counts.flippedBits += 1
    }

    /// Simulates a lost write by restoring a range to its earlier contents, which are zeros or data from the file's
    /// previous use. The range must be within the file.
    package func loseWrite(_ path: String, offset: Int, count: Int) {
        guard let file = file(at: path) else { return }
        file.undoWrite(offset..<offset + count)
        counts.lostWrites += 1
    }

    /// Simulates a misdirected write by copying a range to another offset. Both ranges must be within the file.
    package func misdirect(_ path: String, from source: Int, to target: Int, count: Int) {
        guard let file = file(at: path) else { return }
        let bytes = Array(file.cached[source..<source + count])
        file.corrupt(target..<target + count) { $0.copyBytes(from: bytes) }
        counts.misdirectedWrites += 1
    }
}

/// The ways in which durable data can be corrupted.
package enum DiskCorruption: CaseIterable, Sendable {
    /// One bit flips.
    case flippedBit
    /// A completed write is lost, so the range reverts to its earlier contents.
    case lostWrite
    /// The data of one write overwrites the range of a different write.
    case misdirectedWrite
}

/// Corruption that recovery can distinguish from an interrupted write.
extension SimulatedDisk {
    /// Corrupts a durable part of the write-ahead log, but never in or after the last write to a file. Corruption there
    /// would be indistinguishable from a power failure.
    ///
    /// - Returns: A description of the corruption, or `nil` if there is no suitable location.
    package func corruptAtRest(_ kind: DiskCorruption, using random: inout Randomness) -> String? {
        let victims = names.files.filter { Self.isLogFile($0.path) }.flatMap { path, file in
            Self.corruptible(file).map { (path: path, file: file, range: $0) }
        }
        guard !victims.isEmpty else { return nil }
        let victim = random.pick(victims)
        let offset = victim.range.lowerBound
        switch kind {
        case .flippedBit:
            let place = random.number(offset...victim.range.upperBound - 1)
            let bit = random.number(0...7)
            flipBit(victim.path, offset: place, bit: bit)
            return "bit \(bit) of byte \(place) of \(victim.path) flipped"
        case .lostWrite:
            loseWrite(victim.path, offset: offset, count: victim.range.count)
            return "the write of \(victim.range.count) bytes at \(offset) of \(victim.path) lost"
        case .misdirectedWrite:
            let others = victim.file.writes.filter { !$0.overlaps(victim.range) }
            guard !others.isEmpty else { return nil }
            let source = random.pick(others)
            let count = min(source.count, victim.range.count)
            misdirect(victim.path, from: source.lowerBound, to: offset, count: count)
            return "\(count) bytes at \(source.lowerBound) of \(victim.path) written to \(offset) again"
        }
    }

    /// Flips a random bit in the durable part of a segment or a snapshot.
    ///
    /// - Returns: A description of the corruption, or `nil` if there is no such file.
    package func corruptServerFile(using random: inout Randomness) -> String? {
        let victims = names.files.filter { Self.isSegmentOrSnapshot($0.path) }.flatMap { path, file in
            file.writes.filter { file.isDurable($0) && !$0.isEmpty }.map { (path: path, range: $0) }
        }
        guard !victims.isEmpty else { return nil }
        let victim = random.pick(victims)
        let place = random.number(victim.range.lowerBound...victim.range.upperBound - 1)
        let bit = random.number(0...7)
        flipBit(victim.path, offset: place, bit: bit)
        return "bit \(bit) of byte \(place) of \(victim.path) flipped"
    }

    static func isLogFile(_ path: String) -> Bool {
        path.hasSuffix(".wal") && DiskNames.name(of: DiskNames.parent(of: path)) == "wal"
    }

    /// Returns the ranges of a file's durable writes, excluding the header and the last write. The last write must stay
    /// intact, because it proves to recovery that the earlier writes were durable.
    private static func corruptible(_ file: DiskFile) -> [Range<Int>] {
        let durable = file.writes.filter { file.isDurable($0) && $0.lowerBound >= 4_096 }
        guard let last = durable.last else { return [] }
        return durable.dropLast().filter { $0.upperBound <= last.lowerBound }
    }
}
