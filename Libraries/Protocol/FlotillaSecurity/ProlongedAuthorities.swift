import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Selects among renewed CA certificates. A CA is renewed by issuing a second certificate with the same name and key,
/// and files often contain both. BoringSSL uses the first match regardless of its dates, so it must not be given a
/// certificate that is about to expire or not yet valid if a better one exists.
extension [Certificate] {
    /// The number of seconds before its expiry at which a CA certificate is replaced by its renewal. The files are
    /// polled more often than this.
    ///
    /// The old certificate is used until then, because issued certificates may identify their CA by its serial number.
    private static let handover: TimeInterval = 60

    /// Returns these CA certificates, omitting any that is invalid or about to expire if a better certificate for the
    /// same CA is present.
    func current(at now: Date) -> [Certificate] {
        filter { authority in
            if authority.lapse(at: now) == nil, authority.notValidAfter > now + Self.handover { return true }
            return !contains { $0.isTwin(of: authority) && $0.outlasts(authority, at: now) }
        }
    }

    /// Returns the next time at which one of the certificates becomes valid, is due to be replaced by its renewal, or
    /// expires. Returns `nil` if all certificates have expired.
    func nextChange(after now: Date) -> Date? {
        flatMap { [$0.notValidBefore, $0.notValidAfter - Self.handover, $0.notValidAfter] }.filter { $0 >= now }.min()
    }

    /// Returns the certificates with the currently valid ones first, and within each group by descending expiry time.
    package func bestFirst(at now: Date) -> [Certificate] { sorted { $0.outlasts($1, at: now) } }
}

extension Certificate {
    fileprivate func isTwin(of other: Certificate) -> Bool {
        subject == other.subject && issuer == other.issuer && publicKey == other.publicKey
    }

    fileprivate func outlasts(_ other: Certificate, at now: Date) -> Bool {
        let (isValid, isOtherValid) = (lapse(at: now) == nil, other.lapse(at: now) == nil)
        return isValid == isOtherValid ? notValidAfter > other.notValidAfter : isValid
    }
}
