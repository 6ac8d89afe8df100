/// Remembers the keys of maps that have one field, for one `CodingKey` type. Every enum has such a map, and asks for
/// its keys.
struct KnownCases {
    private class Case {
        let name: [UInt8]

        init(name: [UInt8]) { self.name = name }
    }

    private final class Keys<Key>: Case {
        let keys: [Key]

        init(_ keys: [Key], name: [UInt8]) {
            self.keys = keys
            super.init(name: name)
        }
    }

    private static let countMax = 16
    private static let nameBytesMax = 64

    private var cases: [Case] = []

    @inline(__always)
    func keys<Key>(named name: UnsafeBufferPointer<UInt8>) -> [Key]? {
        guard let found = find(name) else { return nil }
        // `add` created the object for the same key type. A cast would look up type metadata.
        return Unmanaged<Keys<Key>>.fromOpaque(found)._withUnsafeGuaranteedRef { $0.keys }
    }

    @inline(never)
    mutating func add<Key>(_ keys: [Key], named name: UnsafeBufferPointer<UInt8>) {
        guard cases.count < Self.countMax, name.count <= Self.nameBytesMax else { return }
        cases.append(Keys(keys, name: Array(name)))
    }

    private func find(_ name: UnsafeBufferPointer<UInt8>) -> UnsafeMutableRawPointer? {
        for known in cases where known.name.withUnsafeBufferPointer({ name.compare(toName: $0) == 0 }) {
            return Unmanaged.passUnretained(known).toOpaque()
        }
        return nil
    }
}
