import FlotillaStorage
import FlotillaWire
import Testing

/// Flips one random bit in a random file of a data directory, and checks that the doctor reports the file.
@Suite struct DoctorBitRotTests {
    @Test(arguments: [1, 2, 3, 4] as [UInt64])
    func `the doctor reports a flipped bit unless the byte is unused`(seed: UInt64) async throws {
        let disk = try await DoctorDisk.make()
        let paths = disk.disk.paths.filter { !disk.disk.contents($0).isEmpty }
        var random = SplitMix(state: seed)
        for round in 0..<400 {
            let path = paths[Int(random.next() % UInt64(paths.count))]
            let bytes = disk.disk.contents(path)
            var place = Int(random.next() % UInt64(bytes.count))
            // Most of a write-ahead log file is zeros, so in every second round, move to the next nonzero byte.
            if round % 2 == 0, let used = bytes[place...].firstIndex(where: { $0 != 0 }) { place = used }
            let bit = UInt8(1) << UInt8(random.next() % 8)
            let said = try await disk.changed(path) { $0[place] ^= bit }.examine()
            let comment: Comment = "seed \(seed): bit \(bit) of byte \(place) of \(path): \(said.findings)"
            #expect(said.changes.isEmpty, comment)
            // The doctor ignores the minor version in the file `highest`, and the old data in a log file that awaits
            // reuse.
            let isRemains = path.hasSuffix(".wal") && bytes[56] == 1 && place >= 4_096
            let isSilent = isRemains || path.hasSuffix("/highest") && (10..<12).contains(place)
            #expect(said.findings.isEmpty == isSilent, comment)
            #expect(isSilent || said.findings.contains { $0.file == path }, comment)
        }
    }
}

private struct SplitMix: RandomNumberGenerator {
    var state: UInt64
    mutating func next() -> UInt64 {
        state &+= 0x9e37_79b9_7f4a_7c15
        var mixed = state
        mixed = (mixed ^ (mixed >> 30)) &* 0xbf58_476d_1ce4_e5b9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94d0_49bb_1331_11eb
        return mixed ^ (mixed >> 31)
    }
}
