import FlotillaWire
import Foundation
import NIOCore
import Testing

/// Tests wire compatibility with earlier releases, in both directions, using frames that those releases encoded.
struct ReleasedFramesTests {
    private static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .appendingPathComponent("Released")

    @Test(
        "Frames from a released version decode correctly and are encoded identically",
        arguments: ["cce3636", "4a5ec97", "0712b7e", "710bbee", "b712b1e", "6784949"])
    func frames(release: String) throws {
        let file = Self.folder.appendingPathComponent("\(release)/frames.txt")
        let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
        #expect(lines.count > 80)
        for line in lines {
            let parts = line.split(separator: " ")
            let sample = try #require(Sample.all.first { $0.name == parts[0] }, "the sample \(parts[0])")
            let frame = try #require(bytes(inHexadecimal: parts[1]))
            #expect(try Message.decode(frame: ByteBuffer(bytes: frame)) == sample.message, "\(sample.name)")
            #expect(Array(sample.frame.readableBytesView) == frame, "\(sample.name)")
        }
    }
}
