import FlotillaSimulation
import FlotillaStorage
import FlotillaWire
import Testing

@Suite("A write-ahead log on a simulated disk")
struct DiskLogTests {
    @Test(arguments: [WALSyncMethod.auto, .datasync, .oSync, .sync])
    func `recovery after a crash finds all entries reported as durable and no invented entries`(
        method: WALSyncMethod
    ) throws {
        var recoveries = 0
        var cutOff = 0
        for seed in 1...300 as ClosedRange<UInt64> {
            var history = DiskLogHistory(seed: seed, method: method)
            for _ in 0..<5 where try !live(&history) { cutOff += 1 }
            _ = try history.start()
            recoveries += history.recoveries
        }
        #expect(recoveries > 1_000 && cutOff > 100)
    }

    /// Starts a process, lets it write, and crashes it. Returns `false` if the crash came before recovery had finished.
    private func live(_ history: inout DiskLogHistory) throws -> Bool {
        let life = history.begin()
        if history.random.chance(perMille: 250) {
            for _ in 0..<history.random.number(0...120) where life.found == nil { _ = life.step() }
        } else {
            while life.found == nil { try #require(life.step()) }
        }
        if life.found != nil {
            try history.recover(life)
            history.work(life, steps: history.random.number(0...100))
            #expect(life.failure == nil)
        }
        history.cutOff(life)
        return life.log != nil
    }

    @Test(arguments: [WALSyncMethod.auto, .datasync], [false, true])
    func `the log recovers from a power failure at any operation of the first or second startup`(
        method: WALSyncMethod, isSecond: Bool
    ) throws {
        try crashAtEachOperation(method, isSecond: isSecond) {
            $0.losePower()
        } then: { history in
            _ = try history.start()
        }
    }

    /// The killed process may have named a log file without syncing its directory. If the next process wrote to that
    /// file without syncing the directory, a power failure would lose the file and all its entries.
    @Test(arguments: [WALSyncMethod.auto, .datasync], [false, true])
    func `entries written after a killed startup survive a later power failure`(
        method: WALSyncMethod, isSecond: Bool
    ) throws {
        try crashAtEachOperation(method, isSecond: isSecond) {
            $0.endProcesses()
        } then: { history in
            let life = try history.start()
            history.work(life, steps: 40)
            history.note(life)
            history.world.disk.losePower(unsynced: .lost)
            _ = try history.start()
        }
    }

    /// Runs 80 times, crashing a starting process at each of its first 80 disk operations in turn, and calls `body`
    /// after each crash.
    private func crashAtEachOperation(
        _ method: WALSyncMethod, isSecond: Bool, _ crash: @escaping (SimulatedDisk) -> Void,
        then body: (inout DiskLogHistory) throws -> Void
    ) throws {
        for crashes in 1...80 {
            var history = DiskLogHistory(seed: UInt64(crashes), method: method)
            if isSecond {
                let first = try history.start()
                history.work(first, steps: 100)
                history.note(first)
                history.world.disk.losePower()
            }
            let disk = history.world.disk
            let last = disk.operations + crashes
            disk.crashPoint = { [unowned disk] number, _ in if number == last { crash(disk) } }
            _ = history.begin()
            while disk.operations < last, history.world.scheduler.step() {}
            disk.crashPoint = nil
            if disk.operations < last { crash(disk) }
            try body(&history)
        }
    }

    @Test(arguments: [WALSyncMethod.auto, .datasync])
    func `corruption of durable log data either fails recovery or loses no entries`(method: WALSyncMethod) throws {
        var refused = 0
        var harmless = 0
        for seed in 1...300 as ClosedRange<UInt64> {
            var history = DiskLogHistory(seed: seed, method: method)
            for _ in 0..<3 {
                let life = try history.start()
                history.work(life, steps: history.random.number(20...120))
                history.cutOff(life)
            }
            var random = Randomness(seed: seed)
            let kind = random.pick(DiskCorruption.allCases)
            guard let corruption = history.world.disk.corruptAtRest(kind, using: &random) else { continue }
            do {
                _ = try history.start()
                harmless += 1
            } catch let error as StorageError {
                #expect(error.code == .corrupt, "seed \(seed), \(corruption): \(error)")
                refused += 1
            }
        }
        #expect(refused > 150 && harmless > 5)
    }

    /// If the next process read the unsynced data from the page cache and treated it as durable, a power failure would
    /// lose that data.
    @Test(arguments: [WALSyncMethod.auto, .datasync, .oSync])
    func `recovery does not treat data left in the cache by a failed fsync as durable`(method: WALSyncMethod) throws {
        // `.auto` uses direct writes here. A failed direct write leaves no data that was marked clean without reaching
        // the disk.
        for seed in 1...20 as ClosedRange<UInt64> {
            var history = DiskLogHistory(seed: seed, method: method)
            let life = try history.start()
            history.work(life, steps: 60)
            history.settle(life)
            history.world.disk.failNextSync(marksClean: true)
            history.work(life, steps: 60)
            #expect(life.failure != nil)
            life.end()
            _ = try history.start()
            history.world.disk.losePower(unsynced: .lost)
            _ = try history.start()
        }
    }

    @Test(arguments: [WALSyncMethod.auto, .datasync, .oSync, .sync])
    func `the log waits for space on a full copy-on-write disk and keeps its durable entries`(
        method: WALSyncMethod
    ) throws {
        var settings = DiskSettings()
        settings.copiesOnWrite = true
        var refused = 0
        for seed in 1...100 as ClosedRange<UInt64> {
            var history = DiskLogHistory(seed: seed, method: method, disk: settings)
            let disk = history.world.disk
            for _ in 0..<4 {
                let life = try history.start()
                history.work(life, steps: history.random.number(10...60))
                disk.isFull = true
                history.work(life, steps: history.random.number(10...200))
                #expect(life.failure == nil, "seed \(seed)")
                // Crash some of the processes while the disk is still full.
                let goesOn = history.random.chance(perMille: 600)
                if !goesOn { history.cutOff(life) }
                disk.isFull = false
                guard goesOn else { continue }
                history.settle(life)
                #expect(history.durable == history.entries.count, "seed \(seed)")
                history.cutOff(life)
            }
            refused += disk.counts.refusedForSpace
        }
        #expect(refused > 300)
    }

    @Test func `the same seed produces the same disk operations across restarts`() throws {
        func trace(_ seed: UInt64) throws -> [String] {
            var history = DiskLogHistory(seed: seed, method: .auto)
            var trace: [String] = []
            let world = history.world
            world.disk.crashPoint = { trace.append("\($0) \($1.name) \(world.scheduler.now)") }
            defer { world.disk.crashPoint = nil }
            for _ in 0..<3 {
                let life = try history.start()
                history.work(life, steps: 150)
                history.cutOff(life)
            }
            return trace
        }
        #expect(try trace(5) == trace(5))
        #expect(try trace(5) != trace(6))
    }
}
