import Foundation

/// A file to which several processes append their events. The order of the lines gives the events a total order without
/// relying on clocks.
struct EventFile: Sendable {
    private let file: FileHandle
    private let writer: String

    /// Opens an existing file for appending.
    ///
    /// - Parameter writer: this process's name, which becomes the first word of each line.
    init(path: String, writer: String) throws {
        let descriptor = open(path, O_WRONLY | O_APPEND)
        guard descriptor >= 0 else { throw CocoaError(.fileWriteUnknown, userInfo: [NSFilePathErrorKey: path]) }
        file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        self.writer = writer
    }

    /// Appends an event to the file without buffering, and also prints it with a timestamp.
    func add(_ event: String) {
        file.write(Data("\(writer) \(event)\n".utf8))
        let time = Date().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        FileHandle.standardOutput.write(Data("\(time) \(event)\n".utf8))
    }
}
