import FlotillaSimulation
import FlotillaStorage
import Foundation
import NIOCore
import Testing

@Suite("The faults of a simulated disk")
struct DiskFaultTests {
    @Test func `a process exit keeps completed writes and randomly applies writes in flight`() throws {
        var outcomes: Set<String> = []
        for seed in 1...60 as ClosedRange<UInt64> {
            let world = DiskWorld(seed: seed)
            let process = DiskProcess(world)
            let file = try process.makeDurable("/f", bytes(1, 2_048))
            try process.perform(.lock(file))
            try process.write(file, bytes(2, 512))
            let token = process.submit(.write(file, at: 512, count: 1_536, from: DiskProcess.memory(bytes(3, 1_536))))
            process.mount.end()
            #expect(process.completion(token) == nil)
            #expect(throws: FileSystemError.self) { try process.wait(for: token) }
            #expect(try process.failure(.list(path: "/")) == EIO)
            let left = try #require(world.disk.contents("/f"))
            #expect(left.prefix(512) == bytes(2, 512)[...])
            outcomes.insert(stride(from: 512, to: 2_048, by: 512).map { "\(left[$0])" }.joined())
            let next = DiskProcess(world)
            #expect(try next.failure(.lock(try next.open("/f"))) == nil)
            #expect(world.disk.counts.cutOffOperations == 1)
        }
        #expect(outcomes.isSuperset(of: ["111", "333"]) && outcomes.count > 3)
    }

    @Test func `after a failed fsync marks sectors clean, later fsyncs succeed without writing them`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        let file = try process.makeDurable("/f", bytes(1, 4_096))
        try process.write(file, bytes(2, 4_096))
        world.disk.failNextSync(marksClean: true)
        #expect(try process.failure(.syncData(file)) == EIO)
        #expect(try process.failure(.syncData(file)) == nil)
        #expect(try process.read(file, count: 4_096) == bytes(2, 4_096))
        // A direct read bypasses the page cache, and shows that the new data never reached the disk.
        let direct = try process.open("/f", [.direct])
        #expect(try process.read(direct, count: 4_096) == bytes(1, 4_096))
        world.disk.losePower()
        #expect(world.disk.contents("/f") == bytes(1, 4_096))
        #expect(world.disk.counts.failedSyncs == 1 && world.disk.counts.powerLosses == 1)
    }

    @Test func `after a failed fsync leaves sectors dirty, the next fsync makes them durable`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        let file = try process.makeDurable("/f", bytes(1, 4_096))
        try process.write(file, bytes(2, 4_096))
        world.disk.failNextSync(marksClean: false)
        #expect(try process.failure(.syncData(file)) == EIO)
        try process.perform(.syncData(file))
        world.disk.losePower()
        #expect(world.disk.contents("/f") == bytes(2, 4_096))
    }

    @Test func `an injected fsync failure also fails a synchronous write`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        let file = try process.makeDurable("/f", bytes(1, 4_096), .dataSync)
        world.disk.failNextSync(marksClean: true)
        let memory = DiskProcess.memory(bytes(2, 4_096))
        #expect(try process.failure(.write(file, at: 0, count: 4_096, from: memory)) == EIO)
        try process.perform(.syncAll(file))
        #expect(world.disk.contents("/f") == bytes(2, 4_096))
        #expect(world.disk.durableContents("/f") == bytes(1, 4_096))
    }

    @Test func `an injected write or read failure affects only the next write or read`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        let file = try process.makeDurable("/f", bytes(1, 4_096))
        let memory = DiskProcess.memory(bytes(2, 4_096))
        world.disk.failNextWrite(ENOSPC)
        world.disk.failNextRead()
        #expect(try process.failure(.write(file, at: 0, count: 4_096, from: memory)) == ENOSPC)
        #expect(try process.failure(.read(file, at: 0, count: 4_096, into: memory)) == EIO)
        #expect(try process.failure(.write(file, at: 0, count: 4_096, from: memory)) == nil)
        #expect(try process.failure(.read(file, at: 0, count: 4_096, into: memory)) == nil)
        #expect(world.disk.counts.failedWrites == 1 && world.disk.counts.failedReads == 1)
    }

    @Test func `a full disk rejects growth and new files but allows overwrites and renames`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        let file = try process.makeDurable("/f", bytes(1, 4_096))
        world.disk.isFull = true
        let memory = DiskProcess.memory(bytes(2, 4_096))
        #expect(try process.failure(.open(path: "/g", [.write, .create])) == ENOSPC)
        #expect(try process.failure(.makeDirectory(path: "/d")) == ENOSPC)
        #expect(try process.failure(.write(file, at: 4_096, count: 4_096, from: memory)) == ENOSPC)
        #expect(try process.failure(.zeroFill(file, count: 8_192)) == ENOSPC)
        #expect(try process.failure(.write(file, at: 0, count: 4_096, from: memory)) == nil)
        #expect(try process.failure(.rename(from: "/f", to: "/e")) == nil)
        #expect(world.disk.counts.refusedForSpace == 4)
        world.disk.isFull = false
        #expect(try process.failure(.write(file, at: 4_096, count: 4_096, from: memory)) == nil)
    }

    @Test func `a full copy-on-write disk allows overwrites only up to the amount of freed space`() throws {
        var settings = DiskSettings()
        settings.copiesOnWrite = true
        let world = DiskWorld(settings: settings)
        let process = DiskProcess(world)
        let file = try process.makeDurable("/f", bytes(1, 8_192), .dataSync)
        _ = try process.makeDurable("/g", bytes(1, 12_288))
        let memory = DiskProcess.memory(bytes(2, 4_096))
        #expect(try process.failure(.write(file, at: 0, count: 4_096, from: memory)) == nil)
        world.disk.isFull = true
        #expect(try process.failure(.write(file, at: 4_096, count: 4_096, from: memory)) == ENOSPC)
        _ = try process.open("/g", [.write, .headOnly])
        #expect(world.disk.contents("/g") == bytes(1, 4_096) && world.disk.durableContents("/g") == bytes(1, 4_096))
        for _ in 0..<2 { #expect(try process.failure(.write(file, at: 4_096, count: 4_096, from: memory)) == nil) }
        #expect(try process.failure(.write(file, at: 4_096, count: 4_096, from: memory)) == ENOSPC)
        world.disk.isFull = false
        #expect(try process.failure(.write(file, at: 4_096, count: 4_096, from: memory)) == nil)
    }

    @Test func `a slow disk takes longer, and a stalled disk completes nothing until the stall ends`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        world.disk.slowness = 1_000
        try process.perform(.list(path: "/"))
        #expect(world.scheduler.now >= 2_000_000)
        world.disk.slowness = 1
        let token = process.submit(.list(path: "/"))
        world.disk.stall(until: 1_000_000_000)
        _ = try process.wait(for: token)
        #expect(world.scheduler.now == 1_000_000_000)
        #expect(world.disk.counts.stalls == 1)
    }

    @Test func `a wiped disk is empty`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        _ = try process.makeDurable("/f", bytes(1, 10))
        world.disk.wipe()
        #expect(world.disk.names(in: "/") == [])
        #expect(try process.failure(.list(path: "/")) == EIO)
        #expect(try DiskProcess(world).perform(.list(path: "/")) == .names([]))
    }

    @Test func `injected log corruption never hits the header, the last durable write or unsynced data`() throws {
        // Returns one 4 KiB block as a `ByteBuffer`, because debug builds compare buffers much faster than arrays.
        func block(_ number: Int, of bytes: [UInt8]) -> ByteBuffer {
            ByteBuffer(bytes: bytes[(number * 4_096)..<((number + 1) * 4_096)])
        }
        var places: Set<Int> = []
        for seed in 1...200 as ClosedRange<UInt64> {
            for kind in DiskCorruption.allCases {
                var settings = DiskSettings()
                settings.tearsSectors = false
                let world = DiskWorld(seed: seed, settings: settings)
                let process = DiskProcess(world)
                var random = Randomness(seed: seed)
                #expect(world.disk.corruptAtRest(kind, using: &random) == nil)
                try process.perform(.makeDirectory(path: "/wal"))
                let file = try process.open("/wal/1.wal", [.write, .create])
                try process.perform(.zeroFill(file, count: 32_768))
                for block in 0..<5 { try process.write(file, at: UInt64(block) * 4_096, bytes(UInt8(block), 4_096)) }
                try process.perform(.syncAll(file))
                try process.write(file, at: 5 * 4_096, bytes(5, 4_096))
                let before = try #require(world.disk.contents("/wal/1.wal"))
                #expect(world.disk.corruptAtRest(kind, using: &random) != nil)
                let after = try #require(world.disk.contents("/wal/1.wal"))
                try #require(before.count == 8 * 4_096 && after.count == before.count)
                let changed = (0..<8).filter { block($0, of: before) != block($0, of: after) }
                #expect(!changed.isEmpty)
                #expect(changed.allSatisfy { 1..<4 ~= $0 })
                let durable = try #require(world.disk.durableContents("/wal/1.wal"))
                #expect((0..<5).allSatisfy { block($0, of: durable) == block($0, of: after) })
                places.formUnion(changed)
            }
        }
        #expect(places == [1, 2, 3])
    }

    @Test func `a log write may be corrupted only if a later write has survived the power failure`() throws {
        for seed in 1...60 as ClosedRange<UInt64> {
            let world = DiskWorld(seed: seed)
            let process = DiskProcess(world)
            try process.perform(.makeDirectory(path: "/wal"))
            try process.perform(.syncDirectory(path: "/"))
            let file = try process.open("/wal/1.wal", [.write, .create])
            try process.perform(.syncDirectory(path: "/wal"))
            try process.perform(.zeroFill(file, count: 32_768))
            try process.write(file, at: 4_096, bytes(1, 4_096))
            try process.perform(.syncAll(file))
            try process.write(file, at: 8_192, bytes(2, 4_096))
            world.disk.losePower()
            let left = try #require(world.disk.contents("/wal/1.wal"))
            var random = Randomness(seed: seed)
            let isWitness = Array(left[8_192..<12_288]) == bytes(2, 4_096)
            #expect((world.disk.corruptAtRest(.flippedBit, using: &random) != nil) == isWitness)
        }
    }

    @Test func `the same seed produces the same disk operations and contents`() throws {
        func trace(seed: UInt64) throws -> [String] {
            let world = DiskWorld(seed: seed)
            var trace: [String] = []
            world.disk.crashPoint = { number, operation in
                trace.append("\(number) \(operation.name) \(world.scheduler.now)")
            }
            let process = DiskProcess(world)
            for name in 0..<20 {
                let file = try process.open("/\(name)", [.write, .create])
                _ = process.submit(.write(file, at: 0, count: 3_000, from: DiskProcess.memory(bytes(1, 3_000))))
                _ = process.submit(.syncAll(file))
                if name % 7 == 0 { try process.perform(.syncDirectory(path: "/")) }
            }
            world.disk.losePower()
            for name in world.disk.names(in: "/") {
                trace.append("\(name) \(world.disk.contents("/\(name)") ?? [])")
            }
            return trace + ["\(world.disk.counts)"]
        }
        #expect(try trace(seed: 3) == trace(seed: 3))
        #expect(try trace(seed: 3) != trace(seed: 4))
    }
}
