import FlotillaAccess
import FlotillaWire
import Testing

@Suite struct AdmissionTests {
    /// An independent copy of `FrameType.admission`, by frame type number, so that an accidental change of a permission
    /// fails a test.
    private static let table: [(admission: Admission, types: [UInt8])] = [
        (.everybody, [1, 2, 3, 121]),
        (.nodes, Array(16...55)),
        (.clients(.observe), [80, 84, 86, 88, 125, 129, 131, 132, 134, 145]),
        (.clients(.read), [67, 107]),
        (.clients(.write), [64, 96, 100, 101, 103]),
        (.clients(.archive), [93, 108, 111, 113, 115]),
        (.clients(.admin), [82, 90, 91, 94, 98, 105, 106, 110, 118, 120, 123, 127, 128, 136, 137, 138, 139]),
        (.clients(.admin), [142, 143, 144]),
        (.answer, [65, 66, 68, 81, 83, 85, 87, 89, 92, 95, 97, 102, 104, 109, 112, 114, 116, 119, 122, 124, 126]),
        (.answer, [130, 133, 135, 146]),
    ]

    @Test func `the expected table lists every frame type exactly once`() {
        let types = Self.table.flatMap(\.types).sorted()
        #expect(types == FrameType.allCases.map(\.rawValue).sorted())
    }

    @Test func `every frame type requires the permission in the expected table`() throws {
        for row in Self.table {
            for number in row.types {
                let type = try #require(FrameType(rawValue: number))
                #expect(type.admission == row.admission, "\(type)")
            }
        }
    }
}
