import Testing

@testable import FlotillaArchive

@Suite struct RestoredStateCheckTests {
    @Test func `an application's state may have gained a field since the backup`() throws {
        let warning = try RestoredStateCheck(machine: "Till", difference: "they differ").accept(unknownFields: 0)
        #expect(warning.hasPrefix("warning: they differ"))
    }

    @Test(arguments: [("kv", 0), ("Till", 1), ("Till", nil)] as [(String, UInt64?)])
    func `a difference that may mean lost data fails the restore`(machine: String, unknownFields: UInt64?) {
        let error = #expect(throws: ArchiveError.self) {
            try RestoredStateCheck(machine: machine, difference: "they differ").accept(unknownFields: unknownFields)
        }
        #expect(error?.code == .different)
    }
}
