#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The reason why a certificate is not acceptable.
package enum CertificateProblem: Error, Equatable, Sendable {
    case expired(Date)
    case notYetValid(Date, now: Date)
    /// No trusted CA has signed the certificate. The string names the missing CA.
    case unknownAuthority(String)
    /// A CA in the certificate's chain has expired. The values are the CA's name and its expiry time.
    case expiredAuthority(String, Date)
    /// A CA in the certificate's chain is not valid yet. The values are the CA's name, the start of its validity and
    /// the current time.
    case earlyAuthority(String, Date, now: Date)
    /// The certificate does not name exactly one valid node or client. The string describes the problem.
    case badName(String)
    /// The certificate lacks a key usage that connections require, such as `clientAuth`. The string names the usage.
    case wrongUse(String)
    /// The certificate or one of its CAs has another unsupported or forbidden property. The string describes the
    /// problem.
    case unfit(String)

    /// Whether the problem is that the certificate or one of its CAs is expired or not yet valid.
    var isLapse: Bool {
        switch self {
        case .expired, .notYetValid, .expiredAuthority, .earlyAuthority: true
        case .unknownAuthority, .badName, .wrongUse, .unfit: false
        }
    }

    /// Returns a one-line error message for the problem.
    ///
    /// - Parameters:
    ///   - subject: The description of the certificate, such as "the certificate of node/n1".
    ///   - authorities: The path of the file with the trusted CAs.
    package func text(_ subject: String, authorities: String) -> String {
        switch self {
        case .expired(let date): "\(subject) expired on \(date.day)"
        case .notYetValid(let date, let now):
            "\(subject) is valid from \(date.minute) UTC, and the clock here says \(now.minute): set it"
        case .unknownAuthority(let title): "\(subject) is from an authority that is not in \(authorities): \(title)"
        case .expiredAuthority(let title, let date):
            "\(subject) is from the authority \(title), which expired on \(date.day)"
        case .earlyAuthority(let title, let date, let now):
            CertificateProblem.notYetValid(date, now: now).text(
                "\(subject) is from the authority \(title), which", authorities: authorities)
        case .badName(let reason), .unfit(let reason): "\(subject) \(reason)"
        case .wrongUse(let use): "\(subject) is not made for \(use)"
        }
    }
}

extension Date {
    /// The date in UTC, formatted as `2026-12-17`.
    package var day: String { formatted(.iso8601.year().month().day()) }

    /// The date and time in UTC, formatted as `2026-12-17 20:14`.
    package var minute: String {
        String(
            formatted(.iso8601.year().month().day().dateTimeSeparator(.space).time(includingFractionalSeconds: false))
                .prefix(16))
    }
}
