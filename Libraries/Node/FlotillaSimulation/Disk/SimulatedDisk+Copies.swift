import FlotillaStorage

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Space accounting for a full copy-on-write disk. Overwriting needs space there, and the only space available is what
/// was freed since the disk became full.
extension SimulatedDisk {
    private var needsSpaceForCopies: Bool { isFull && settings.copiesOnWrite }

    /// Records the bytes freed by truncating or removing a file.
    func giveBack(_ count: Int) { sparedBytes += count }

    /// Fails an overwrite if there is no space for it. Any part of the data may still have been written. A buffered
    /// write may also succeed, so that only the sync fails.
    func allocateSpace(
        for bytes: UnsafeRawBufferPointer, at offset: Int, _ job: DiskJob, _ handle: DiskHandle
    ) throws(DiskError) {
        guard needsSpaceForCopies else { return }
        if sparedBytes >= bytes.count {
            // Charge only synchronous writes here, because a buffered write consumes its space when it is synced.
            if job.isDurableWrite { sparedBytes -= bytes.count }
            return
        }
        guard job.isDurableWrite || random.chance(perMille: 500) else { return }
        counts.refusedForSpace += 1
        if job.isDurableWrite {
            failDurableWrite(handle, bytes, offset..<offset + bytes.count, drawSyncFault())
        } else {
            putPart(bytes, at: offset, in: handle.file)
        }
        throw DiskError(ENOSPC)
    }

    /// Fails a sync if there is no space for it. The sectors may then be marked clean, and never be written.
    func allocateSpace(forSyncOf handle: DiskHandle, _ job: DiskJob) throws(DiskError) {
        // Check only write-ahead log files, because no other files are overwritten. Other files were charged for their
        // space when they grew.
        guard needsSpaceForCopies, Self.isLogFile(handle.path) else { return }
        let count = job.dirty.count * DiskFile.sectorBytes
        guard sparedBytes < count else {
            sparedBytes -= count
            return
        }
        counts.refusedForSpace += 1
        if drawSyncFault() == .marksClean { handle.file.forgetDirty(job.dirty) }
        throw DiskError(ENOSPC)
    }

    private func drawSyncFault() -> PlannedFaults.Sync { random.chance(perMille: 500) ? .marksClean : .staysDirty }
}
