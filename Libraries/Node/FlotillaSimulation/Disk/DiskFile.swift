/// The contents of one simulated file, in two versions: the page cache, which readers see, and the durable contents.
///
/// Both versions are complete arrays, which share memory while they are equal. A cached sector that is not durable is
/// either *dirty* or *stale*. The next fsync writes a dirty sector. No fsync writes a stale sector, because the
/// operating system marked it clean after a failed fsync.
final class DiskFile {
    static let sectorBytes = 512

    /// A unique number, assigned in order of creation.
    let number: Int
    /// The contents in the page cache, which are what reads return.
    private(set) var cached: [UInt8] = []
    /// The contents that are sure to survive a power failure.
    private(set) var durable: [UInt8] = []
    /// The sectors that the next fsync will write.
    private(set) var dirty = SectorSet()
    /// The sectors that are not durable but were marked clean after a failed fsync, so that no later fsync writes them.
    private(set) var stale = SectorSet()
    /// The bad sectors, which cannot be read until they are written again.
    private(set) var unreadable = SectorSet()
    /// The ranges that were written completely since the file was last zeroed or reused, in the order of writing.
    private(set) var writes: [Range<Int>] = []
    /// The contents that the file had before it was recycled as a new write-ahead log file, which a simulated lost
    /// write restores. Empty if the earlier contents were zeros.
    private var earlier: [UInt8] = []
    /// The descriptor of the open file that holds the lock on this file, or `nil` if the file is not locked.
    var lock: Int32?

    init(number: Int) { self.number = number }

    /// Returns the numbers of the sectors that a byte range overlaps.
    static func sectors(_ bytes: Range<Int>) -> Range<Int> {
        bytes.isEmpty ? 0..<0 : bytes.lowerBound / sectorBytes..<(bytes.upperBound + sectorBytes - 1) / sectorBytes
    }

    /// Writes bytes into the cache. A gap between the end of the file and `offset` reads as zeros.
    func put(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        guard !bytes.isEmpty else { return }
        grow(to: offset + bytes.count)
        cached.withUnsafeMutableBytes { UnsafeMutableRawBufferPointer(rebasing: $0[offset...]).copyMemory(from: bytes) }
        touch(offset..<offset + bytes.count)
    }

    /// Fills the first `count` bytes of the cached file with zeros, growing the file if necessary.
    func putZeros(count: Int) {
        if count >= cached.count {
            cached = [UInt8](repeating: 0, count: count)
        } else {
            cached.replaceSubrange(0..<count, with: repeatElement(0, count: count))
        }
        touch(0..<count)
    }

    /// Truncates the file durably.
    ///
    /// - Returns: the number of bytes removed.
    func cut(to size: Int) -> Int {
        let gone = cached.count - size
        guard gone > 0 else { return 0 }
        let sectors = Self.sectors(size..<cached.count)
        cached.removeLast(gone)
        durable.removeLast(max(0, durable.count - size))
        dirty.remove(sectors)
        stale.remove(sectors)
        unreadable.remove(sectors)
        writes.removeAll { $0.upperBound > size }
        return gone
    }

    /// Records that a write covered its whole range, so that a later fault can target that write.
    func noteWrite(_ range: Range<Int>) { writes.append(range) }

    /// Clears the record of completed writes. Called when the file is filled with zeros.
    func forgetWrites() {
        writes = []
        earlier = []
    }

    /// Clears the record of completed writes and saves the current contents for `undoWrite`. Called when the file is
    /// reused without being zeroed.
    func beginReuse() {
        writes = []
        earlier = cached
    }

    /// Simulates a lost write by silently restoring the previous contents of a range.
    func undoWrite(_ range: Range<Int>) {
        let before = range.map { $0 < earlier.count ? earlier[$0] : 0 }
        corrupt(range) { $0.copyBytes(from: before) }
    }

    /// Converts the result of a cached read into the result of a direct read. Stale sectors, which were marked clean
    /// after a failed fsync, get their durable contents, because the operating system does not write them back before
    /// the read.
    func copyPastCache(_ range: Range<Int>, into memory: UnsafeMutableRawPointer) {
        for sector in stale.members {
            let part = extent(of: sector, limit: cached.count).clamped(to: range)
            for place in part {
                let byte = place < durable.count ? durable[place] : 0
                memory.storeBytes(of: byte, toByteOffset: place - range.lowerBound, as: UInt8.self)
            }
        }
    }

    /// Makes the cached contents of these sectors, and the file's length, durable.
    func makeDurable(_ sectors: SectorSet) {
        if sectors.count == Self.sectors(0..<cached.count).count {
            durable = cached
        } else {
            growDurable(to: cached.count)
            for sector in sectors.members { copyToDurable(extent(of: sector, limit: durable.count)) }
        }
        dirty.subtract(sectors)
    }

    /// Makes a byte range that has just been written durable, rounded out to whole sectors.
    func makeDurable(_ range: Range<Int>) {
        let sectors = Self.sectors(range)
        let whole = sectors.lowerBound * Self.sectorBytes..<sectors.upperBound * Self.sectorBytes
        let part = whole.clamped(to: 0..<cached.count)
        growDurable(to: part.upperBound)
        copyToDurable(part)
        dirty.remove(sectors)
    }

    /// Marks dirty sectors as clean without writing them, as the operating system may do after a failed fsync.
    func forgetDirty(_ sectors: SectorSet) {
        stale.formUnion(sectors)
        dirty.subtract(sectors)
    }

    /// Returns whether the cached contents of a byte range are durable.
    func isDurable(_ range: Range<Int>) -> Bool {
        let sectors = Self.sectors(range)
        return range.upperBound <= durable.count && !dirty.intersects(sectors) && !stale.intersects(sectors)
    }

    /// Makes a sector unreadable.
    func spoil(_ sector: Int) { unreadable.insert(sector..<sector + 1) }

    /// Corrupts a byte range by calling `body` on it. The change affects both the cache and the durable contents.
    func corrupt(_ range: Range<Int>, _ body: (UnsafeMutableRawBufferPointer) -> Void) {
        cached.withUnsafeMutableBytes { body(UnsafeMutableRawBufferPointer(rebasing: $0[range])) }
        let part = range.clamped(to: 0..<durable.count)
        if part == range { copyToDurable(range) }
    }

    /// Discards the contents that do not survive a power failure.
    ///
    /// - Parameters:
    ///   - size: The resulting length of the file, between the durable and the cached length.
    ///   - kept: The dirty sectors that reached the disk.
    ///   - torn: A dirty sector of which only the first `bytes` bytes reached the disk.
    func losePower(size: Int, kept: SectorSet, torn: (sector: Int, bytes: Int)?) {
        let before = cached
        let doubtful = writes.filter { !isDurable($0) }
        growDurable(to: size)
        for sector in kept.members { copyToDurable(extent(of: sector, limit: size)) }
        if let torn {
            let start = torn.sector * Self.sectorBytes
            copyToDurable((start..<start + torn.bytes).clamped(to: 0..<size))
        }
        cached = durable
        dirty = SectorSet()
        stale = SectorSet()
        lock = nil
        let lost = doubtful.filter { $0.upperBound > cached.count || cached[$0] != before[$0] }
        writes.removeAll { lost.contains($0) }
    }

    private func grow(to size: Int) {
        if cached.count < size { cached += [UInt8](repeating: 0, count: size - cached.count) }
    }

    private func growDurable(to size: Int) {
        if durable.count < size { durable += [UInt8](repeating: 0, count: size - durable.count) }
    }

    private func touch(_ range: Range<Int>) {
        let sectors = Self.sectors(range)
        dirty.insert(sectors)
        stale.remove(sectors)
        unreadable.remove(sectors)
    }

    private func extent(of sector: Int, limit: Int) -> Range<Int> {
        (sector * Self.sectorBytes..<(sector + 1) * Self.sectorBytes).clamped(to: 0..<limit)
    }

    private func copyToDurable(_ range: Range<Int>) {
        guard !range.isEmpty else { return }
        cached.withUnsafeBytes { source in
            durable.withUnsafeMutableBytes {
                UnsafeMutableRawBufferPointer(rebasing: $0[range]).copyMemory(
                    from: UnsafeRawBufferPointer(rebasing: source[range]))
            }
        }
    }
}
