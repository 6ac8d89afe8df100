import FlotillaWire
import Foundation
import NIOCore
import Testing

/// Compares every message with its golden vector, a file with the message's exact bytes. The files reveal every change
/// of the protocol, and clients in other languages can be tested against them.
///
/// `FLOTILLA_WRITE_VECTORS=1 make test FILTER=WireTests/VectorTests` regenerates the files.
@Suite(.serialized) struct VectorTests {
    private static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    private static let folder = root.appendingPathComponent("Vectors/wire")
    private static let page = root.deletingLastPathComponent()
        .appendingPathComponent("docs/internals/client-protocol.md")
    private static let isWriting = ProcessInfo.processInfo.environment["FLOTILLA_WRITE_VECTORS"] == "1"

    private func file(of sample: Sample) -> URL { Self.folder.appendingPathComponent(sample.name + ".hex") }

    private func text(of sample: Sample) -> String {
        let digits = sample.frame.readableBytesView.map { byte in
            (byte < 16 ? "0" : "") + String(byte, radix: 16)
        }
        let lines = stride(from: 0, to: digits.count, by: 16).map { start in
            digits[start..<min(start + 16, digits.count)].joined(separator: " ")
        }
        return (["# \(sample.name): \(sample.comment)"] + lines).joined(separator: "\n") + "\n"
    }

    @Test("Every message encodes to its golden vector and decodes from it", arguments: Sample.all)
    func vectors(sample: Sample) throws {
        if Self.isWriting { try self.text(of: sample).write(to: file(of: sample), atomically: true, encoding: .utf8) }
        let text = try String(contentsOf: file(of: sample), encoding: .utf8)
        let lines = text.split(separator: "\n").filter { !$0.hasPrefix("#") }
        let vector = try #require(bytes(inHexadecimal: lines.joined()))
        #expect(Array(sample.frame.readableBytesView) == vector)
        #expect(try Message.decode(frame: ByteBuffer(bytes: vector)) == sample.message)
        #expect(text == self.text(of: sample))
    }

    @Test("Every golden vector file belongs to a sample message")
    func leftOver() throws {
        let files = try FileManager.default.contentsOfDirectory(atPath: Self.folder.path)
        #expect(Set(files) == Set(Sample.all.map { $0.name + ".hex" }))
    }

    @Test("The example exchange in the documentation has the same bytes as the golden vectors")
    func documentation() throws {
        let page = try String(contentsOf: Self.page, encoding: .utf8)
        for sample in Sample.session {
            let parts = page.components(separatedBy: "```text \(sample.name)\n")
            try #require(parts.count == 2, "\(sample.name) stands once in the page")
            let block = parts[1].components(separatedBy: "```")[0]
            // Each line of the example has hexadecimal bytes, followed by at least two spaces and an explanation.
            let digits = block.split(separator: "\n").map { $0.components(separatedBy: "  ")[0] }.joined()
            #expect(try #require(bytes(inHexadecimal: digits)) == Array(sample.frame.readableBytesView))
        }
    }
}
