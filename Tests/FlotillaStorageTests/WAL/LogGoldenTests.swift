import FlotillaStorage
import Testing

@Suite struct LogGoldenTests {
    @Test func `a small write-ahead log is written exactly as in its golden file`() async throws {
        let small = try await SmallLog.make(sealed: true)
        #expect(try GoldenFile("write-ahead-log-1.0").holds(small.disk.contents(small.path)))
    }

    @Test func `a small write-ahead log is recovered correctly from its golden file`() async throws {
        let small = try await SmallLog.make(sealed: true)
        let golden = try GoldenFile("write-ahead-log-1.0").bytes()
        let disk = small.changed { bytes in bytes = golden + [UInt8](repeating: 0, count: bytes.count - golden.count) }
        #expect(try await recover(disk).values == small.prefixes.last)
    }
}
