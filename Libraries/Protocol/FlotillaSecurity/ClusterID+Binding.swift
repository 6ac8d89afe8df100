import Crypto
import FlotillaWire
import NIOCore

extension ClusterID {
    /// Derives a cluster ID by hashing this ID and `name` with SHA-256, so that a client cannot choose the resulting
    /// ID.
    ///
    /// All releases must compute the same ID, because a client may retry its request to start a cluster on another
    /// node.
    package func bound(to name: ClusterName) -> ClusterID {
        var buffer = ByteBuffer()
        buffer.writeIdentifier(self)
        buffer.writeString(name.description)
        let digest: [UInt8] = Array(SHA256.hash(data: [UInt8](buffer.readableBytesView)))
        func word(at start: Int) -> UInt64 { digest[start..<start + 8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) } }
        return ClusterID(high: word(at: 0), low: word(at: 8))
    }
}
