import Foundation

/// A reference file in `Tests/Vectors`, in the first version of an on-disk format. Such files must stay readable, so
/// any change of the format must be deliberate.
///
/// `FLOTILLA_WRITE_VECTORS=1 make test FILTER=StorageTests/Golden` regenerates the files.
struct GoldenFile {
    private let url: URL

    init(_ name: String) {
        url = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().appendingPathComponent("Vectors/\(name).hex")
    }

    /// Returns whether the golden file matches `bytes`. If `FLOTILLA_WRITE_VECTORS` is set, first rewrites the file.
    func holds(_ bytes: [UInt8]) throws -> Bool {
        let written = listing(bytes)
        if ProcessInfo.processInfo.environment["FLOTILLA_WRITE_VECTORS"] != nil {
            try Data(written.utf8).write(to: url)
        }
        return try written == String(contentsOf: url, encoding: .utf8)
    }

    /// The file's bytes, without zeros at the end.
    func bytes() throws -> [UInt8] {
        var bytes: [UInt8] = []
        for line in try String(contentsOf: url, encoding: .utf8).split(separator: "\n") {
            let parts = line.split(separator: " ")
            guard let start = Int(parts[0]), start >= bytes.count else { continue }
            bytes += [UInt8](repeating: 0, count: start - bytes.count)
            var digits = parts[1]
            while let byte = UInt8(digits.prefix(2), radix: 16) {
                bytes.append(byte)
                digits = digits.dropFirst(2)
            }
        }
        return bytes
    }

    /// Formats the bytes as a hex dump with 32 bytes per line, each line prefixed by its offset. Lines that are all
    /// zeros are omitted.
    private func listing(_ bytes: [UInt8]) -> String {
        var lines = ""
        for start in stride(from: 0, to: bytes.count, by: 32) {
            let line = bytes[start..<min(bytes.count, start + 32)]
            guard line.contains(where: { $0 != 0 }) else { continue }
            lines += "\(start) " + line.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined() + "\n"
        }
        return lines
    }
}
