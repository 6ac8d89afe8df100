import ArgumentParser
import FlotillaCommandLine
import FlotillaStorage
import Foundation
import NIOCore

struct ExportCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Writes an archived snapshot to an uncompressed file.",
        discussion: """
            The file contains the snapshot in the format that nodes use, followed by the Raft log entries that the \
            snapshot refers to. The file appears under its final name only after it is complete and verified.
            """)

    @Option(help: "The snapshot's number, as shown by `list`.") var snapshot: Int64
    @Option(help: "The output file, which must not exist yet.") var to: String
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var snapshot: Int64
        var file: String
        var bytes: Int64
    }

    /// Returns the error for the system call that has just failed.
    private static func failure(writing path: String) -> ControlFailure {
        let reason = String(cString: strerror(errno))
        return ControlFailure(ControlFailure.refused, "can't write \(path): \(reason)", code: .fileError)
    }

    func execute(_ context: ControlContext) async throws {
        try await archive.withDatabase(context) { database in
            let found = try database.snapshot(snapshot)
            guard !FileManager.default.fileExists(atPath: to) else {
                throw ControlFailure(ControlFailure.refused, "\(to) already exists")
            }
            let unfinished = to + ".tmp"
            // Never reuse the file of an interrupted export, which another user may own or have open.
            unlink(unfinished)
            let descriptor = open(unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, PrivateFiles.fileMode)
            guard descriptor >= 0 else { throw Self.failure(writing: unfinished) }
            let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
            do {
                try await ArchiveReader(database: database, snapshot: found).read { _, bytes, _ in
                    try file.write(contentsOf: Data(bytes.readableBytesView))
                }
                guard DurableSync.all(descriptor) == 0 else { throw Self.failure(writing: unfinished) }
                try file.close()
                try FileManager.default.moveItem(atPath: unfinished, toPath: to)
            } catch {
                try? FileManager.default.removeItem(atPath: unfinished)
                throw error
            }
            let bytes = found.bytes
            switch archive.output {
            case .json: try context.json(View(snapshot: snapshot, file: to, bytes: bytes))
            case .text: context.output.line("\(found.label): \(bytes) bytes in \(to)")
            }
        }
    }
}
