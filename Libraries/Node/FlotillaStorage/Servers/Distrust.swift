import FlotillaWire
import NIOCore

/// Why a member's state cannot be trusted. The raw values are stored in the file `diverged`.
package enum Distrust: UInt8, Sendable {
    /// The member differs from its leader, and too few voters have reported to decide which of them is right.
    case disputed = 1
    /// The member has lost against a majority or against its leader.
    case diverged = 2
}

extension SettingsFile.Format where Contents == [ServerUID: Distrust] {
    /// The file `diverged`: `FLOTDIFF`, and a list of member IDs, each with one byte for its `Distrust`.
    static var distrusted: Self {
        let countMax = 1 << 20
        return Self(
            name: "diverged", magic: 0x4646_4944_544f_4c46, contentBytesMax: 4 + 17 * countMax,
            encode: { members, buffer in
                buffer.writeList(members.sorted { $0.key < $1.key }) { buffer, member in
                    buffer.writeIdentifier(member.key)
                    buffer.writeLittle(member.value.rawValue)
                }
            },
            decode: { reader in
                let members = try reader.list(limit: countMax) { (reader) throws(WireError) -> (ServerUID, Distrust) in
                    (try reader.identifier(), Distrust(rawValue: try reader.integer()) ?? .diverged)
                }
                return Dictionary(members) { first, _ in first }
            })
    }
}
