import FlotillaWire
import Foundation
import NIOCore
import Testing

/// Tests wire compatibility with the previous release, in both directions, using frames that it encoded.
struct ReleasedFramesTests {
    private static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .appendingPathComponent("Released")

    @Test(
        "Frames from a released version decode correctly and are encoded identically",
        arguments: ["6784949"])
    func frames(release: String) throws {
        let file = Self.folder.appendingPathComponent("\(release)/frames.txt")
        let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
        #expect(lines.count > 80)
        for line in lines {
            let parts = line.split(separator: " ")
            // These samples have a flag that nodes of release 0.6 set only for unsupported nodes, or never.
            if ["replacement-granted", "cluster-search-proposal"].contains(parts[0]) { continue }
            // Nodes reject the restores of an archiver of release 0.6, which deletes a cluster before it replaces it.
            if parts[0] == "restore-server" { continue }
            let sample = try #require(Sample.all.first { $0.name == parts[0] }, "the sample \(parts[0])")
            let frame = try #require(bytes(inHexadecimal: parts[1]))
            #expect(try Message.decode(frame: ByteBuffer(bytes: frame)) == sample.message, "\(sample.name)")
            #expect(Array(sample.frame.readableBytesView) == frame, "\(sample.name)")
        }
    }
}
