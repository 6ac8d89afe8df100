import FlotillaAccess
import FlotillaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Polls files, such as certificates, that can be replaced while a process runs, and parses them when they change.
///
/// The files are small, so each poll reads and compares their whole contents. Detection therefore does not depend on
/// modification times or on how the files were replaced.
package struct WatchedFiles<Files: Equatable & Sendable, Value: Sendable>: Sendable {
    /// The result of polling the files once.
    package enum Sight: Sendable {
        /// The files have not changed, or are still invalid and have already been reported.
        case same
        /// The files differ from the previous poll. Poll again soon: a change is accepted only once it is stable,
        /// because several files are usually replaced one after the other.
        case changing
        /// A new value, either from changed and valid files, or from unchanged files whose scheduled revalidation was
        /// due.
        case renewed(Value)
        /// The files are invalid. Each invalid state is reported once, and the previous value stays in use.
        case refused(SecurityFileError)
    }

    private let read: @Sendable () throws(SecurityFileError) -> Files
    private let check: @Sendable (Files) async throws(SecurityFileError) -> Value
    /// Throws if a new value must not replace the value in use, even though the new value would be acceptable at
    /// startup.
    private let compare: @Sendable (_ inUse: Value, _ new: Value) throws(SecurityFileError) -> Void
    /// Returns the time at which a value's files must be validated again even if they have not changed, or `nil` for
    /// never.
    private let nextCheck: @Sendable (Value) -> Date?
    private var inUse: (files: Files, value: Value, nextCheck: Date?)
    /// The last stable contents of the files, or the error from reading them, whether they were accepted or rejected.
    private var known: Result<Files, SecurityFileError>
    /// Whether the file contents in `known` were rejected. Rejected files are validated again on every poll, because a
    /// certificate that is not valid yet becomes valid without any change to its file.
    private var isRefused = false
    private var last: Result<Files, SecurityFileError>

    /// Reads and validates the files for the first time.
    ///
    /// The files may be in the middle of being replaced, and many tools delete a file before rewriting it. Missing or
    /// invalid files are therefore read again after a short delay, and are rejected only if they have not changed.
    ///
    /// - Parameters:
    ///   - compare: Throws if a new value must not replace the value in use, even though it would be acceptable at
    ///     startup.
    ///   - nextCheck: Returns the time at which a value's files must be validated again even if they have not changed.
    /// - Returns: The watcher, and the value parsed from the files.
    package static func open(
        _ read: @escaping @Sendable () throws(SecurityFileError) -> Files,
        check: @escaping @Sendable (Files) async throws(SecurityFileError) -> Value,
        compare: @escaping @Sendable (_ inUse: Value, _ new: Value) throws(SecurityFileError) -> Void = { _, _ in },
        nextCheck: @escaping @Sendable (Value) -> Date? = { _ in nil }
    ) async throws(SecurityFileError) -> (WatchedFiles, Value) {
        var last = Result { () throws(SecurityFileError) -> Files in try read() }
        while true {
            do throws(SecurityFileError) {
                let first = try last.get()
                let value = try await check(first)
                let files = WatchedFiles(
                    read: read, check: check, compare: compare, nextCheck: nextCheck,
                    inUse: (first, value, nextCheck(value)), known: last, last: last)
                return (files, value)
            } catch {
                // Wait briefly and read the files again, in case they are being replaced.
                try? await Task.sleep(for: .milliseconds(100))
                let now = Result { () throws(SecurityFileError) -> Files in try read() }
                guard now != last else { throw error }
                last = now
            }
        }
    }

    /// Polls the files once, and validates them if they have changed and are stable.
    package mutating func look() async -> Sight {
        if let time = inUse.nextCheck, time < Date() {
            inUse.nextCheck = nil
            do { return use(try await check(inUse.files), of: inUse.files) } catch { return .refused(error) }
        }
        let read = read
        let now = Result { () throws(SecurityFileError) -> Files in try read() }
        defer { last = now }
        let isKnown = now == known
        if isKnown, !isRefused { return .same }
        guard now == last else { return .changing }
        known = now
        do throws(SecurityFileError) {
            let files = try now.get()
            let value = try await check(files)
            try compare(inUse.value, value)
            isRefused = false
            return use(value, of: files)
        } catch {
            isRefused = true
            return isKnown ? .same : .refused(error)
        }
    }

    private mutating func use(_ value: Value, of files: Files) -> Sight {
        inUse = (files, value, nextCheck(value))
        return .renewed(value)
    }

    /// Polls the files until the task is cancelled.
    ///
    /// - Parameters:
    ///   - pause: The normal interval between polls.
    ///   - moment: The shorter interval that is used while the files are changing.
    ///   - tell: Called with each new valid value, or with the error if the files are invalid.
    package consuming func follow(
        every pause: Duration = .seconds(10), settling moment: Duration = .seconds(1),
        _ tell: @Sendable (Result<Value, SecurityFileError>) async -> Void
    ) async {
        var files = self
        var next = pause
        while (try? await Task.sleep(for: next)) != nil {
            next = pause
            switch await files.look() {
            case .same: break
            case .changing: next = moment
            case .renewed(let value): await tell(.success(value))
            case .refused(let error): await tell(.failure(error))
            }
        }
    }
}

extension WatchedFiles where Files == CertificateFiles, Value == Credentials {
    /// Loads the files of a `certs-dir`, and returns a watcher for them with the initial credentials.
    ///
    /// - Parameter expected: The node or client that the certificate must name, or `nil` to accept any name.
    package static func certificates(
        in directory: String, of expected: CertifiedName? = nil
    ) async throws(SecurityFileError) -> (WatchedFiles, Credentials) {
        try await open { () throws(SecurityFileError) in
            try CertificateFiles(in: directory)
        } check: { (files) async throws(SecurityFileError) in
            try await Credentials(files, of: expected)
        } compare: { (inUse, new) throws(SecurityFileError) in
            try new.mayReplace(inUse)
        } nextCheck: { credentials in
            credentials.nextCheck
        }
    }
}

extension WatchedFiles where Files == SecurityFile, Value == AccessFile {
    /// Loads an access file, and returns a watcher for the file with the initial rules.
    package static func access(_ path: String) async throws(SecurityFileError) -> (WatchedFiles, AccessFile) {
        try await open { () throws(SecurityFileError) in
            try SecurityFile(path)
        } check: { (file) async throws(SecurityFileError) in
            let text = try file.text
            do { return try AccessFile(text) } catch { throw SecurityFileError("\(path): \(error)") }
        }
    }
}
