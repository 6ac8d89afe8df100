import Foundation

/// The test's access to the event file that it shares with the `LeaseUser` processes. All writers append, so the lines
/// are in chronological order.
final class SoakEventFile {
    let path: String
    private let file: FileHandle
    private let reader: FileHandle
    /// The incomplete last line from the previous read.
    private var rest = Data()

    init(in directory: URL) throws {
        let url = directory.appending(path: "events")
        path = url.path(percentEncoded: false)
        let descriptor = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw EndToEndError("\(path) can't be created: errno \(errno)") }
        file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        reader = try FileHandle(forReadingFrom: url)
    }

    func add(_ kind: SoakEvent.Kind, of process: String) throws {
        try file.write(contentsOf: Data("\(process) \(kind.rawValue)\n".utf8))
    }

    /// Returns the events that were written since the last call.
    func readNewEvents() throws -> [SoakEvent] {
        let bytes = rest + (try reader.readToEnd() ?? Data())
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        rest = Data(lines.last ?? Data())
        return try lines.dropLast().map { try SoakEvent(String(decoding: $0, as: UTF8.self)) }
    }
}
