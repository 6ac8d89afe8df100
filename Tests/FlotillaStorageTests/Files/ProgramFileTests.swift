import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

/// Tests the fingerprint that identifies an executable by its file.
@Suite struct ProgramFileTests {
    @Test func `an executable's fingerprint consists of the length and checksum of its whole file`() async throws {
        let own = try #require(try await AsyncFiles().identityOfProgram())
        #expect(try await AsyncFiles().identityOfProgram() == own)
        let bytes = try Data(contentsOf: URL(fileURLWithPath: #filePath))
        let expected = UInt64(bytes.count) << 32 | UInt64(bytes.withUnsafeBytes { Checksum.crc32c($0) })
        #expect(try await AsyncFiles().identityOfProgram(at: #filePath) == expected)
        await #expect(throws: FileSystemError.self) { try await AsyncFiles().identityOfProgram(at: #filePath + "x") }
    }

    @Test func `a cancelled task stops reading the executable and returns no fingerprint`() async throws {
        let task = Task {
            while !Task.isCancelled { await Task.yield() }
            return try await AsyncFiles().identityOfProgram()
        }
        task.cancel()
        #expect(try await task.value == nil)
    }
}
