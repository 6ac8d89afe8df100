import FlotillaWire

/// The ID of a restored cluster encodes the cluster's origin, so the origin is known without any separate record, even
/// after an interrupted restore. The upper half of the ID contains random bits and the `RestorePoint`. The lower half
/// is the upper half XORed with a hash of the original cluster's ID.
extension ClusterID {
    /// Generates a random ID for a cluster that is restored from the cluster `old`.
    init(restoredFrom old: ClusterID, to point: RestorePoint = .chosenSingly) {
        let random = UInt64.random(in: 1 << 24..<1 << 48)
        let upper = point.lastIndex.map { random & ~RestorePoint.indexMask | $0 } ?? random
        let high = upper << 16 | UInt64(point.code)
        self.init(high: high, low: high ^ old.fingerprint)
    }

    func isRestored(from old: ClusterID) -> Bool { high ^ low == old.fingerprint }

    /// The restore point that is encoded in this ID. The value is meaningful only for a restored cluster.
    var restorePoint: RestorePoint {
        let code = UInt16(truncatingIfNeeded: high)
        return code == RestorePoint.latestCode ? .latest(through: Int64(high >> 16)) : RestorePoint(code: code)
    }

    private var fingerprint: UInt64 { high &* 0x9e37_79b9_7f4a_7c15 &+ low }
}

/// A short code for the point in time to which a cluster was restored. `restore --all` uses the code to recognize
/// whether an earlier run restored the same point.
struct RestorePoint: Equatable {
    fileprivate static let latestCode = UInt16.max
    fileprivate static let indexMask: UInt64 = 1 << 24 - 1

    fileprivate let code: UInt16
    /// The low 24 bits of the backup's last index, if the latest state was restored. `nil` for other restore points,
    /// and for clusters restored by release 0.4.
    fileprivate var lastIndex: UInt64?

    /// The cluster was restored individually, without `--all`, to a point that the operator chose.
    static let chosenSingly = RestorePoint(code: 0)

    /// The latest state of a backup that ends at `index`.
    static func latest(through index: Int64) -> RestorePoint {
        RestorePoint(code: latestCode, lastIndex: index.magnitude & indexMask)
    }

    /// Whether a cluster that was restored to this point has the requested state of a backup that ends at `index`.
    func satisfies(_ moment: Int64?, ofBackupThrough index: Int64) -> Bool {
        guard let lastIndex, moment == nil else { return self == RestorePoint(moment) }
        // Compare with serial number arithmetic (RFC 1982), because only the low bits are stored. A higher restored
        // index also satisfies the request, because off-site copies may end earlier than the archive that was restored.
        return (lastIndex &- index.magnitude) & Self.indexMask <= Self.indexMask / 2
    }
}

extension RestorePoint {
    /// Creates the code for a restore to the given time.
    ///
    /// - Parameter moment: the time in nanoseconds since 1970; `nil` for the latest state.
    init(_ moment: Int64?) {
        // The modulus is a prime, so two times that differ by a whole number of seconds, up to 18 hours, always get
        // different codes.
        code = moment.map { UInt16($0.magnitude % 65_521) + 2 } ?? 1
    }
}
