import FlotillaWire
import NIOCore

extension SettingsFile.Format where Contents == [ServerUID: RestoreDecision] {
    /// The file `restores`: `FLOTREST`, and a list of member IDs, each with its `RestoreDecision`.
    static var restores: Self {
        Self(
            name: "restores", magic: 0x5453_4552_544f_4c46,
            contentBytesMax: 4 + (16 + RestoreDecision.byteCountMax) * Limits.restoresPerNode,
            encode: { decisions, buffer in
                buffer.writeList(decisions.sorted { $0.key < $1.key }) { buffer, member in
                    buffer.writeIdentifier(member.key)
                    member.value.encode(into: &buffer)
                }
            },
            decode: { reader in
                let members = try reader.list(limit: Limits.restoresPerNode) {
                    (reader) throws(WireError) -> (ServerUID, RestoreDecision) in
                    (try reader.identifier(), try RestoreDecision(from: &reader))
                }
                return Dictionary(members) { first, _ in first }
            })
    }
}
