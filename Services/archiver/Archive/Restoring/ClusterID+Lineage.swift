import FlotillaWire

/// The identity of a restored cluster shows what it was made of. So that is known without any record, also after an
/// interrupted restore. Its upper half has random bits and the `RestorePoint`. The two halves differ by a hash of the old
/// identity.
extension ClusterID {
    /// Draws the identity of a cluster that is restored from another.
    init(restoredFrom old: ClusterID, to point: RestorePoint = .chosenSingly) {
        let random = UInt64.random(in: 1 << 24..<1 << 48)
        let upper = point.lastIndex.map { random & ~RestorePoint.indexMask | $0 } ?? random
        let high = upper << 16 | UInt64(point.code)
        self.init(high: high, low: high ^ old.fingerprint)
    }

    func isRestored(from old: ClusterID) -> Bool { high ^ low == old.fingerprint }

    /// Has a meaning only for a cluster that is restored.
    var restorePoint: RestorePoint {
        let code = UInt16(truncatingIfNeeded: high)
        return code == RestorePoint.latestCode ? .latest(through: Int64(high >> 16)) : RestorePoint(code: code)
    }

    private var fingerprint: UInt64 { high &* 0x9e37_79b9_7f4a_7c15 &+ low }
}

/// Tells the runs of `restore --all` apart by the moment that they restore.
struct RestorePoint: Equatable {
    fileprivate static let latestCode = UInt16.max
    fileprivate static let indexMask: UInt64 = 1 << 24 - 1

    fileprivate let code: UInt16
    /// For the latest state, the low bits of the backup's last index. Release 0.4 did not record the index.
    fileprivate var lastIndex: UInt64?

    /// An operator has restored the cluster by itself, and has chosen how far.
    static let chosenSingly = RestorePoint(code: 0)

    /// The latest state of a backup that ends at `index`.
    static func latest(through index: Int64) -> RestorePoint {
        RestorePoint(code: latestCode, lastIndex: index.magnitude & indexMask)
    }

    /// Whether a cluster that was restored to this point has the requested state of a backup that ends at `index`.
    func satisfies(_ moment: Int64?, ofBackupThrough index: Int64) -> Bool {
        guard let lastIndex, moment == nil else { return self == RestorePoint(moment) }
        // Serial number arithmetic (RFC 1982). Copies may end before the archive from which the cluster was restored.
        return (lastIndex &- index.magnitude) & Self.indexMask <= Self.indexMask / 2
    }
}

extension RestorePoint {
    /// - Parameter moment: in nanoseconds since 1970; `nil` for the latest state.
    init(_ moment: Int64?) {
        // The modulus is a prime, so moments that are less than 18 hours of whole seconds apart differ.
        code = moment.map { UInt16($0.magnitude % 65_521) + 2 } ?? 1
    }
}
