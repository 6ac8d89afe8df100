import FlotillaSimulation
import FlotillaStorage
import Testing

@Suite("A copy of a simulated disk")
struct DiskCopyTests {
    @Test func `restoring a disk copy durably brings back its files and removes newer files`() throws {
        let world = DiskWorld()
        let process = DiskProcess(world)
        try process.perform(.makeDirectory(path: "/d"))
        let file = try process.makeDurable("/d/f", bytes(1, 10))
        let copy = world.disk.copy()
        try process.write(file, bytes(2, 20))
        try process.perform(.syncAll(file))
        _ = try process.makeDurable("/g", bytes(3, 10))
        world.disk.restore(copy)
        world.disk.losePower(unsynced: .lost)
        #expect(world.disk.contents("/d/f") == bytes(1, 10))
        #expect(!world.disk.exists("/g"))
    }
}
