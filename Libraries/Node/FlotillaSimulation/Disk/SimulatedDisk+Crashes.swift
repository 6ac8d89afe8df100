import FlotillaStorage

/// What a power failure does to data that is not durable.
package enum UnsyncedFate: Sendable {
    /// Each power failure randomly loses all, none or part of the unsynced data.
    case byChance
    /// All unsynced data is lost, and no sector is torn.
    case lost
}

/// Process crashes and power failures.
extension SimulatedDisk {
    /// Simulates the exit of the process that uses a mount. Each operation in flight may or may not take effect, and a
    /// write may take effect in part. These operations and all later operations report failure. The mount's files are
    /// closed and their locks released. Written data stays in the page cache.
    package func processEnded(_ mount: DiskMount) { end([mount.number]) }

    /// Simulates the exit of all processes that use the disk.
    package func endProcesses() { end(livingMounts) }

    /// Simulates a power failure, which terminates all processes and loses some or all of the data that is not durable.
    package func losePower(unsynced: UnsyncedFate = .byChance) {
        endProcesses()
        counts.powerLosses += 1
        // Process file contents before directory entries, while every file that may survive can still be found by name.
        switch unsynced {
        case .byChance:
            loseContents(mode: random.number(0...2), torn: chooseTorn(names.allFiles))
            counts.lostNameChanges += names.losePower(mode: random.pick([0, 1, 2, 3, 3, 3]), &random)
        case .lost:
            loseContents(mode: 0, torn: nil)
            counts.lostNameChanges += names.losePower(mode: 0, &random)
        }
    }

    /// Terminates all processes and erases the disk.
    package func wipe() {
        endProcesses()
        counts.wipes += 1
        names = DiskNames()
    }

    private func end(_ mounts: [Int]) {
        for mount in mounts where endMount(mount) {
            for number in jobs.keys.sorted() {
                guard let job = jobs[number], job.mount == mount else { continue }
                jobs[number] = nil
                counts.cutOffOperations += 1
                leaveToChance(job)
                deliverFailure(of: job)
            }
            for number in handles.keys.sorted() {
                guard let handle = handles[number], handle.mount == mount else { continue }
                if handle.file.lock == number { handle.file.lock = nil }
                handles[number] = nil
            }
        }
    }

    /// Randomly decides whether an operation that was in flight when its process exited takes effect fully, in part or
    /// not at all.
    private func leaveToChance(_ job: DiskJob) {
        let luck = random.number(0...2)
        guard luck > 0 else { return }
        switch job.operation {
        case .write(_, let offset, let count, let memory):
            let bytes = UnsafeRawBufferPointer(rebasing: memory.bytes[..<count])
            leaveToChance(job, bytes, at: Int(offset), isWhole: luck == 1)
        case .zeroFill(_, let count):
            guard let file = job.handle?.file, isAllowed(job, end: .max, in: file) else { return }
            file.forgetWrites()
            let part = random.number(0...Int(count) / DiskFile.sectorBytes) * DiskFile.sectorBytes
            file.putZeros(count: luck == 1 ? Int(count) : part)
        case .open, .syncData, .syncAll, .syncDirectory, .rename, .remove, .makeDirectory, .removeDirectory:
            performIgnoringResult(job)
        case .close, .read, .writeOut, .list, .size, .room, .lock: break
        }
    }

    /// Applies all or part of an interrupted write. The data reaches only the page cache, even if the write was
    /// synchronous.
    private func leaveToChance(_ job: DiskJob, _ bytes: UnsafeRawBufferPointer, at offset: Int, isWhole: Bool) {
        guard let file = job.handle?.file, isAllowed(job, end: offset + bytes.count, in: file) else { return }
        if isWhole {
            file.put(bytes, at: offset)
            file.noteWrite(offset..<offset + bytes.count)
        } else {
            putPart(bytes, at: offset, in: file)
        }
    }

    private func isAllowed(_ job: DiskJob, end: Int, in file: DiskFile) -> Bool {
        job.handle?.options.contains(.write) == true && (!isFull || end <= file.cached.count)
    }

    /// Performs an operation whose process has exited, without consuming a planned fault.
    private func performIgnoringResult(_ job: DiskJob) {
        let kept = planned
        planned = PlannedFaults()
        // Ignore any error, because the process that would receive it has exited.
        _ = try? perform(job)
        planned = kept
    }

    /// Applies a power failure to the contents of every file.
    ///
    /// - Parameter mode: 0 loses all dirty sectors, 1 keeps all of them, and 2 decides randomly for each sector.
    private func loseContents(mode: Int, torn: (file: DiskFile, sector: Int)?) {
        for file in names.allFiles {
            var kept = SectorSet()
            for sector in file.dirty.members where mode == 1 || mode == 2 && random.chance(perMille: 500) {
                kept.insert(sector..<sector + 1)
            }
            var cut: (sector: Int, bytes: Int)?
            if let torn, torn.file === file {
                kept.remove(torn.sector..<torn.sector + 1)
                cut = (torn.sector, random.number(1...DiskFile.sectorBytes - 1))
            }
            counts.lostSectors += file.dirty.count + file.stale.count - kept.count
            file.losePower(size: sizeAfterPowerLoss(file, mode: mode), kept: kept, torn: cut)
        }
    }

    private func sizeAfterPowerLoss(_ file: DiskFile, mode: Int) -> Int {
        switch mode {
        case 0: file.durable.count
        case 1: file.cached.count
        default: random.number(file.durable.count...file.cached.count)
        }
    }

    private func chooseTorn(_ files: [DiskFile]) -> (file: DiskFile, sector: Int)? {
        guard settings.tearsSectors, random.chance(perMille: 500) else { return nil }
        let dirty = files.filter { !$0.dirty.isEmpty }
        guard !dirty.isEmpty else { return nil }
        let file = random.pick(dirty)
        counts.tornSectors += 1
        return (file, random.pick(file.dirty.members))
    }
}
