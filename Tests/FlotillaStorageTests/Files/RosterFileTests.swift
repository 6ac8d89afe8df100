import FlotillaWire
import Testing

@testable import FlotillaStorage

/// Tests the file `fleet`, which stores the roster, the table of the fleet's nodes.
@Suite struct RosterFileTests {
    private static let path = "\(DoctorDisk.path)/fleet"
    private let disk: MemoryDisk
    private let roster: Roster

    init() async throws {
        var row = Roster.Node(id: Sample.nodeID, name: Sample.name("n1"), address: NodeAddress(host: "h", port: 1))
        (row.zone, row.mark, row.markCount) = ("east", .leaving, 3)
        roster = Roster([row])
        disk = MemoryDisk(copying: try await DoctorDisk.make().disk)
        let worker = StorageWorker(dataDirectory: DoctorDisk.path, files: disk.files)
        _ = try await worker.run(StorageJob(number: 1, server: .none, work: .noteRoster(roster))).result.get()
    }

    @Test func `the roster survives a power failure and is recovered`() async throws {
        disk.disk.losePower()
        #expect(disk.disk.contents(Self.path).starts(with: Array("FLOTROST".utf8) + [1, 0, 0, 0]))
        let node = try await DoctorDisk.recover(MemoryDisk(copying: disk.disk))
        #expect(node.roster == roster && node.report.harmless == [])
    }

    @Test func `a corrupted roster file is treated as missing, and no member loses data`() async throws {
        let (file, whole) = (
            SettingsFile(.roster, in: DoctorDisk.path, files: disk.files), disk.disk.contents(Self.path)
        )
        for place in whole.indices {
            disk.disk.change(Self.path) { bytes in
                bytes = whole
                bytes[place] ^= 0x10
            }
            let (read, corruption) = try await file.read()
            #expect(read == nil && corruption?.file == Self.path)
        }
        let node = try await DoctorDisk.recover(disk)
        #expect(node.roster == nil && node.servers.count == 2 && node.report.harmless.map(\.file) == [Self.path])
    }

    @Test func `the doctor accepts an intact roster file and reports a corrupted file as a note`() async throws {
        let directory = DoctorDisk(disk: disk.disk, released: [])
        #expect(try await directory.examine().findings == [])
        let said = try await directory.changed(Self.path) { $0[20] ^= 1 }.examine()
        #expect(said.problems == [] && said.notes.map(\.file) == [Self.path])
    }
}
