import NIOCore

/// The version number of a Flotilla release.
///
/// Nodes report their release to clients, so that operators can see which nodes need an upgrade.
@_documentation(visibility: internal)
public struct Release: Comparable, Sendable, CustomStringConvertible {
    /// The major number, such as 0 for release 0.4.
    public var major: UInt16
    /// The minor number, such as 4 for release 0.4.
    public var minor: UInt16

    /// Creates a release number.
    public init(major: UInt16, minor: UInt16) {
        self.major = major
        self.minor = minor
    }

    /// The release of this library.
    public static let current = Release(major: 0, minor: 7)
    /// The oldest release whose nodes can run beside this release.
    package static let oldestSupported = Release(major: 0, minor: 6)
    /// The patch number of this release. Nodes do not exchange this number, because patch releases change no format or
    /// protocol.
    package static let currentPatch = 0
    /// The full version string, `major.minor.patch`, which `--version` prints.
    package static var currentVersion: String { "\(current).\(currentPatch)" }

    /// The highest format level that both this release and the current release know.
    package var formatLevel: FormatLevel {
        switch major > 0 ? .max : minor {
        case 7...: .conformingDecoder
        case 5...: .histories
        case 4: .healing
        case 3: .moves
        default: .original
        }
    }

    public static func < (left: Release, right: Release) -> Bool {
        (left.major, left.minor) < (right.major, right.minor)
    }

    public var description: String { "\(major).\(minor)" }
}

extension Release: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(major)
        buffer.writeLittle(minor)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(major: try reader.integer(), minor: try reader.integer())
    }
}
