import FlotillaWire

/// The identity of a restored cluster shows what it was made of. So that is known without any record, also after an
/// interrupted restore. Its upper half has 48 random bits and the `RestorePoint`. The two halves differ by a hash of the old
/// identity.
extension ClusterID {
    /// Draws the identity of a cluster that is restored from another.
    init(restoredFrom old: ClusterID, to point: RestorePoint = .chosenSingly) {
        let high = UInt64.random(in: 1..<1 << 48) << 16 | UInt64(point.code)
        self.init(high: high, low: high ^ old.fingerprint)
    }

    func isRestored(from old: ClusterID) -> Bool { high ^ low == old.fingerprint }

    /// Has a meaning only for a cluster that is restored.
    var restorePoint: RestorePoint { RestorePoint(code: UInt16(truncatingIfNeeded: high)) }

    private var fingerprint: UInt64 { high &* 0x9e37_79b9_7f4a_7c15 &+ low }
}

/// Tells the runs of `restore --all` apart by the moment that they restore.
struct RestorePoint: Equatable {
    fileprivate let code: UInt16

    /// An operator has restored the cluster by itself, and has chosen how far.
    static let chosenSingly = RestorePoint(code: 0)
}

extension RestorePoint {
    /// - Parameter moment: in nanoseconds since 1970; `nil` for the latest state.
    init(_ moment: Int64?) {
        // The modulus is a prime, so moments that are less than 18 hours of whole seconds apart differ.
        code = moment.map { UInt16($0.magnitude % 65_521) + 2 } ?? 1
    }
}
