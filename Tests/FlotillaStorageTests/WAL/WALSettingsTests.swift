import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

@Suite struct WALSettingsTests {
    private func refusal(_ change: (inout WALSettings) -> Void) -> String {
        var settings = WALSettings(directory: "/wal")
        change(&settings)
        do {
            try settings.validate()
            return ""
        } catch {
            #expect(error.code == .setting)
            return error.message
        }
    }

    @Test func `the default settings are valid`() { #expect(refusal { _ in } == "") }

    @Test func `the error for an invalid setting includes the setting's user-facing name`() {
        #expect(refusal { $0.fileBytes = 0 }.contains("wal-max-size-bytes"))
        #expect(refusal { $0.fileBytes = 16 << 20 }.contains("wal-max-size-bytes"))
        #expect(refusal { $0.fileBytes += 1 }.contains("wal-max-size-bytes"))
        #expect(refusal { $0.maxTotalBytes = 1 << 20 }.contains("wal-max-total-bytes"))
        #expect(refusal { $0.preparedFiles = 0 }.contains("wal-prepared-files"))
        #expect(refusal { $0.batchBytes = 1 }.contains("batchBytes"))
        #expect(refusal { $0.commandBytes = 17 << 20 }.contains("command-max-bytes"))
        #expect(refusal { $0.directory = "" }.contains("wal-data-dir"))
    }

    @Test func `direct writes are used if the file system supports them`() async throws {
        let disk = MemoryDisk()
        try await disk.files.durablyMakeDirectory("/wal")
        let settings = WALSettings(directory: "/wal")
        #expect(try await settings.resolveWriteMode(disk.files) == .direct)
        disk.disk.refuseDirect()
        #expect(try await settings.resolveWriteMode(disk.files) == .dataSync)
        #expect(disk.disk.names(in: "/wal").isEmpty)
    }
}
