import FlotillaCommandLine
import FlotillaText
import Foundation
import NIOPosix
import SystemPackage

/// Standard input or a named pipe, whose records are read as they arrive. It may never end.
struct StreamedInput: RecordSource {
    /// How long to wait for input before passing on an empty batch.
    private static let timeoutMilliseconds: Int32 = 100

    let name: String
    private let source: FileDescriptor
    private let encoding: TextEncoding?
    private let context: ControlContext

    /// Opens the input, calls `body` with it, and closes it.
    ///
    /// - Parameter path: the path of a named pipe, or `-` for standard input.
    static func with(
        _ path: String, _ encoding: TextEncoding?, _ context: ControlContext,
        _ body: (StreamedInput) async throws -> Void
    ) async throws {
        let source = try await NIOThreadPool.singleton.runIfActive { try InputFile.openSource(path, context) }
        defer { try? source.close() }
        try await body(StreamedInput(name: InputFile.name(path), source: source, encoding: encoding, context: context))
    }

    /// Whether a path refers to input that can be read only once and may never end.
    static func isStream(_ path: String) -> Bool {
        if path == "-" { return true }
        var status = stat()
        return stat(path, &status) == 0 && ![S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT)
    }

    var recordCount: Int? { nil }

    func forEachBatch(_ body: ([FileRecord]) async throws -> Void) async throws {
        var reader = RecordReader(LineReader(encoding: encoding), encoding: encoding)
        var isLast = false
        var notedCount = 0
        while !isLast {
            guard let piece = try await NIOThreadPool.singleton.runIfActive({ try next() }) else {
                try await body([])
                continue
            }
            isLast = piece.isEmpty
            var records: [FileRecord] = []
            var finding: FileFinding?
            do { try reader.read(piece, isLast: isLast, into: &records) } catch { finding = error }
            for note in reader.notes.dropFirst(notedCount) { context.note("\(name): \(note)") }
            notedCount = reader.notes.count
            try await body(records)
            if let finding { throw ControlFailure(ControlFailure.usage, "\(name): \(finding)") }
        }
    }

    /// Returns the next bytes, which are empty at the end of the input; `nil` if none have arrived for a while.
    private func next() throws -> [UInt8]? {
        var place = pollfd(fd: source.rawValue, events: Int16(POLLIN), revents: 0)
        guard poll(&place, 1, Self.timeoutMilliseconds) != 0 else { return nil }
        return try InputFile.next(of: source, name)
    }
}
