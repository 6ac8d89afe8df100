import FlotillaWire
import Testing

@testable import FlotillaStorage

/// Tests the file `approved`, which lists the approved state machine versions.
@Suite struct ApprovalFileTests {
    private static let path = "\(DoctorDisk.path)/approved"
    private static let approvals = [
        Approval(machine: "bank", version: 3), Approval(machine: "kv", version: 1, isAssumed: true),
    ]
    /// The expected file contents, as specified in `Libraries/StorageFormats.md`: the header, the count, two state
    /// machines and the checksum.
    private static let fields: [[UInt8]] = [
        Array("FLOTVERS".utf8), [1, 0, 0, 0], [2, 0, 0, 0],
        [4, 0], Array("bank".utf8), [3, 0, 0, 0, 0], [2, 0], Array("kv".utf8), [1, 0, 0, 0, 1],
        [0x5d, 0xee, 0x12, 0xe6],
    ]
    private static let bytes = Array(fields.joined())

    private let disk: MemoryDisk

    init() async throws {
        disk = MemoryDisk(copying: try await DoctorDisk.make().disk)
        let worker = StorageWorker(dataDirectory: DoctorDisk.path, files: disk.files)
        let job = StorageJob(number: 1, server: .none, work: .noteApprovals(Self.approvals))
        _ = try await worker.run(job).result.get()
    }

    @Test func `approvals survive a power failure and are recovered`() async throws {
        disk.disk.losePower()
        #expect(disk.disk.contents(Self.path) == Self.bytes)
        let next = MemoryDisk(copying: disk.disk)
        let node = try await DoctorDisk.recover(next)
        #expect(node.approvals == Self.approvals && node.report.harmless == [])
    }

    @Test func `a corrupted approvals file is treated as missing, and no member loses data`() async throws {
        let file = SettingsFile(.approvals, in: DoctorDisk.path, files: disk.files)
        for place in Self.bytes.indices {
            disk.disk.change(Self.path) { bytes in
                bytes = Self.bytes
                bytes[place] ^= 0x10
            }
            let (approvals, corruption) = try await file.read()
            #expect(approvals == nil && corruption?.file == Self.path)
        }
        for length in Self.bytes.indices {
            disk.disk.change(Self.path) { $0 = Array(Self.bytes.prefix(length)) }
            #expect(try await file.read().contents == nil)
        }
        let node = try await DoctorDisk.recover(disk)
        #expect(node.approvals == nil && node.servers.count == 2 && node.report.harmless.map(\.file) == [Self.path])
    }

    @Test func `the doctor accepts an intact approvals file and reports a corrupted file as a note`() async throws {
        let directory = DoctorDisk(disk: disk.disk, released: [])
        #expect(try await directory.examine().findings == [])
        let said = try await directory.changed(Self.path) { $0[20] ^= 1 }.examine()
        #expect(said.problems == [] && said.notes.map(\.file) == [Self.path])
    }
}
