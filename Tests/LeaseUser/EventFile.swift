import Foundation

/// A file to which several processes append lines. So their events have one order without a clock.
struct EventFile: Sendable {
    private let file: FileHandle
    private let writer: String

    /// - Parameter writer: the first word of each line.
    init(path: String, writer: String) throws {
        let descriptor = open(path, O_WRONLY | O_APPEND)
        guard descriptor >= 0 else { throw CocoaError(.fileWriteUnknown, userInfo: [NSFilePathErrorKey: path]) }
        file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        self.writer = writer
    }

    /// Appends a line at once, and prints it with the time.
    func add(_ event: String) {
        file.write(Data("\(writer) \(event)\n".utf8))
        let time = Date().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        FileHandle.standardOutput.write(Data("\(time) \(event)\n".utf8))
    }
}
