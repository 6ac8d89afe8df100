import Foundation

/// A temporary file that is deleted when this object is deinitialized.
final class TemporaryFile: Sendable {
    let path: String

    /// Creates the file with the given contents.
    ///
    /// - Parameter ending: the file name's extension, including the dot.
    init(_ bytes: some Sequence<UInt8>, ending: String = "") throws {
        let name = "flotilla-test-\(UInt64.random(in: 0...UInt64.max))\(ending)"
        let url = FileManager.default.temporaryDirectory.appendingPathComponent(name)
        try Data(bytes).write(to: url)
        path = url.path
    }

    convenience init(_ text: String, ending: String = "") throws { try self.init(text.utf8, ending: ending) }

    deinit { try? FileManager.default.removeItem(atPath: path) }
}

/// An initially empty temporary directory, which is deleted with its contents when this object is deinitialized.
final class TemporaryDirectory: Sendable {
    let path: String

    init() throws {
        let name = "flotilla-test-\(UInt64.random(in: 0...UInt64.max))"
        let url = FileManager.default.temporaryDirectory.appendingPathComponent(name)
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: false)
        path = url.path
    }

    /// The sorted names of the directory's entries.
    var names: [String] { Self.names(in: path) }

    static func names(in path: String) -> [String] {
        (try? FileManager.default.contentsOfDirectory(atPath: path).sorted()) ?? []
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }
}
