import FlotillaWire
import Testing

@testable import FlotillaArchive

@Suite struct RestoredStateCheckTests {
    private func check(_ machine: String, unknownFields: UInt64?, note: String = "") throws -> RestoredStateCheck {
        let member = NodeOverview.Server(
            id: try ServerID("c@n1"), uid: .none, cluster: try ClusterName("c"), machine: machine, state: "nonVoter",
            leader: nil, note: note, values: unknownFields.map { [NamedValue("unknown_fields_total", $0)] } ?? [])
        return RestoredStateCheck(machine: machine, of: member)
    }

    @Test func `an application's state may have gained a field since the backup`() throws {
        let check = try check("Till", unknownFields: 0)
        #expect(
            try check.warning == nil && check.warning(about: "they differ")?.hasPrefix("warning: they differ") == true)
    }

    @Test func `a discarded field causes one warning that names the field`() throws {
        let check = try check("Till", unknownFields: 1, note: "unknown fields: tips")
        #expect(try check.warning?.contains("tips") == true && check.warning(about: "they differ") == nil)
    }

    @Test func `a mismatch fails the restore if the state machine does not report its fields`() {
        let error = #expect(throws: ArchiveError.self) {
            try check("Till", unknownFields: nil).warning(about: "they differ")
        }
        #expect(error?.code == .different)
    }
}
