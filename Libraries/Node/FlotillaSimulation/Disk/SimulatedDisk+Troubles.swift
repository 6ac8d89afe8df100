import FlotillaStorage

/// Transient faults and corruption that affect members' segment and snapshot files.
extension SimulatedDisk {
    private static func isOfServers(_ path: String) -> Bool { path.contains("/servers/") }

    static func isSegmentOrSnapshot(_ path: String) -> Bool { path.hasSuffix(".seg") || path.hasSuffix(".snap") }

    /// Returns a random extra delay for an operation on a member's file, or zero if the operation is not delayed.
    func extraTime(for job: DiskJob) -> UInt64 {
        guard troubles.lateOperations > 0, Self.isOfServers(job.path),
            troubleRandom.chance(perMille: troubles.lateOperations)
        else { return 0 }
        counts.lateOperations += 1
        return troubleRandom.time(0...troubles.lateness)
    }

    /// Returns whether an injected fault makes this operation on a member's file fail for lack of disk space.
    func lacksSpace(for path: String) -> Bool {
        guard Self.isOfServers(path) else { return false }
        return troubles.isFull || troubles.fullMoments > 0 && troubleRandom.chance(perMille: troubles.fullMoments)
    }

    /// Returns whether an injected fault makes this fsync of a member's directory fail.
    func refusesName(in path: String) -> Bool {
        guard troubles.refusedNames > 0, Self.isOfServers(path), troubleRandom.chance(perMille: troubles.refusedNames)
        else { return false }
        counts.failedSyncs += 1
        return true
    }

    /// Whether a read fails, either at random or permanently because of a bad sector.
    func refusesToRead(_ range: Range<Int>, of handle: DiskHandle) -> Bool {
        if handle.file.unreadable.intersects(DiskFile.sectors(range)) { return true }
        // After a random read failure, exempt the file from further random failures for 200 ms, so that an immediate
        // retry of the read succeeds.
        guard troubles.refusedReads > 0, Self.isSegmentOrSnapshot(handle.path),
            scheduler.now >= sparedUntil[handle.path] ?? 0,
            troubleRandom.chance(perMille: troubles.refusedReads)
        else { return false }
        sparedUntil[handle.path] = scheduler.now + 200_000_000
        return true
    }

    /// Makes a random sector of a segment or a snapshot unreadable.
    ///
    /// - Returns: A description of the fault, or `nil` if there is no such file.
    package func spoilServerFile(using random: inout Randomness) -> String? {
        let victims = names.files.filter { Self.isSegmentOrSnapshot($0.path) && !$0.file.cached.isEmpty }
        guard !victims.isEmpty else { return nil }
        let victim = random.pick(victims)
        let sectors = DiskFile.sectors(0..<victim.file.cached.count)
        // Choose the first sector more often, because it holds the file's header.
        let sector = random.chance(perMille: 300) ? 0 : random.number(0...sectors.count - 1)
        victim.file.spoil(sector)
        counts.badSectors += 1
        return "sector \(sector) of \(victim.path) can't be read any more"
    }

    /// Makes the sector that contains `offset` unreadable.
    func spoilSector(of path: String, at offset: Int) {
        names.files.first { $0.path == path }?.file.spoil(DiskFile.sectors(offset..<offset + 1).lowerBound)
        counts.badSectors += 1
    }

    /// Flips a bit in a random entry of a segment in a directory.
    ///
    /// - Returns: whether there was such a segment.
    package func corruptSegment(in directory: String, using random: inout Randomness) -> Bool {
        let files = names.files.filter { $0.path.hasPrefix(directory) && $0.path.hasSuffix(".seg") }
            .filter { $0.file.cached.count > SegmentFormat.entriesOffset }
        guard !files.isEmpty else { return false }
        let (path, file) = random.pick(files)
        flipBit(path, offset: random.number(SegmentFormat.entriesOffset...file.cached.count - 1), bit: 0)
        return true
    }

    /// Removes a file durably, as if it had never existed.
    package func loseFile(_ path: String) {
        names.lose(path)
        counts.lostFiles += 1
    }
}
