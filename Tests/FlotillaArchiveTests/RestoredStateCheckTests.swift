import Testing

@testable import FlotillaArchive

@Suite struct RestoredStateCheckTests {
    @Test func `an application's state may have gained a field since the backup`() throws {
        let warning = try RestoredStateCheck(machine: "Till", unknownFields: 0).warning(about: "they differ")
        #expect(warning.hasPrefix("warning: they differ"))
    }

    @Test func `a discarded field fails the restore, even if the states are never compared`() {
        let error = #expect(throws: ArchiveError.self) { try RestoredStateCheck(machine: "Till", unknownFields: 1) }
        #expect(error?.code == .different)
    }

    @Test(arguments: [("kv", 0), ("Till", nil)] as [(String, UInt64?)])
    func `a state mismatch that may mean data loss fails the restore`(machine: String, unknownFields: UInt64?) {
        let error = #expect(throws: ArchiveError.self) {
            try RestoredStateCheck(machine: machine, unknownFields: unknownFields).warning(about: "they differ")
        }
        #expect(error?.code == .different)
    }
}
