import FlotillaAccess
import FlotillaSecurity
import FlotillaWire
import Foundation
import Synchronization
import TestSupport
import Testing
import X509

@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct WatchedFilesTests {
    @Test func `new certificates are loaded once they are unchanged for two polls`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1", days: 1)
        let (opened, first) = try await WatchedFiles.certificates(in: stage.path)
        var files = opened
        guard case .same = await files.look() else { throw Wrong() }
        try stage.write("node/n1", days: 2)
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .renewed(let second) = await files.look() else { throw Wrong() }
        #expect(second.expiry > first.expiry)
        guard case .same = await files.look() else { throw Wrong() }
    }

    @Test func `files that are replaced one at a time are loaded only after the last change`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        var (files, _) = try await WatchedFiles.certificates(in: stage.path)
        let other = try CertificateStage(authority: stage.authority)
        try other.write("node/n1")
        try stage.put(try other.content("tls.key"), "tls.key")
        guard case .changing = await files.look() else { throw Wrong() }
        try stage.put(try other.content("tls.crt"), "tls.crt")
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .renewed = await files.look() else { throw Wrong() }
    }

    @Test func `invalid files are reported once, and valid replacements are then loaded`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let key = try stage.content("tls.key")
        var (files, _) = try await WatchedFiles.certificates(in: stage.path)
        try FileManager.default.removeItem(atPath: "\(stage.path)/tls.key")
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .refused(let error) = await files.look() else { throw Wrong() }
        #expect("\(error)".hasSuffix("tls.key is missing"))
        guard case .same = await files.look() else { throw Wrong() }
        try stage.put(key, "tls.key")
        try stage.allow(0o600, "tls.key")
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .renewed = await files.look() else { throw Wrong() }
    }

    /// This happens if an operator copies old files, or issues new files on a host whose clock is ahead.
    @Test func `an expired or not yet valid certificate does not replace a valid certificate`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        var (files, _) = try await WatchedFiles.certificates(in: stage.path)
        try stage.write("node/n1", days: 1, start: -3 * 86_400)
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .refused(let old) = await files.look() else { throw Wrong() }
        #expect("\(old)".hasPrefix("the certificate of node/n1 expired on "))
        guard case .same = await files.look() else { throw Wrong() }
        try stage.write("node/n1", start: 2 * 86_400)
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .refused(let early) = await files.look() else { throw Wrong() }
        #expect("\(early)".hasPrefix("the certificate of node/n1 is valid from "))
    }

    @Test func `files that would fail every handshake do not replace working files`() async throws {
        let root = try ForeignCertificate.authority("Root")
        let stage = try CertificateStage(root.issue(), trusting: [root])
        var (files, _) = try await WatchedFiles.certificates(in: stage.path)
        let issuing = try ForeignCertificate.authority(
            "Issuing", by: root, with: .init { try ExtendedKeyUsage([.serverAuth]) })
        try stage.write(issuing.issue(), showing: [issuing], trusting: [root])
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .refused(let error) = await files.look() else { throw Wrong() }
        #expect("\(error)".hasSuffix("'CN=Issuing', which is not made for clientAuth"))
    }

    @Test func `an expired certificate can be replaced by one that is not yet valid`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1", days: 1, start: -3 * 86_400)
        var (files, _) = try await WatchedFiles.certificates(in: stage.path)
        try stage.write("node/n1", start: 2 * 86_400)
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .renewed = await files.look() else { throw Wrong() }
    }

    @Test func `rejected files are loaded once they become valid, even if they do not change`() async throws {
        let stage = try CertificateStage()
        try stage.put("1", "file")
        let isGood = Mutex(true)
        var (files, _) = try await WatchedFiles<SecurityFile, String>.open { () throws(SecurityFileError) in
            try SecurityFile("\(stage.path)/file")
        } check: { (file) async throws(SecurityFileError) in
            if !isGood.withLock({ $0 }) { _ = try SecurityFile("\(stage.path)/none") }
            return try file.text
        }
        isGood.withLock { $0 = false }
        try stage.put("2", "file")
        guard case .changing = await files.look() else { throw Wrong() }
        guard case .refused = await files.look() else { throw Wrong() }
        guard case .same = await files.look() else { throw Wrong() }
        isGood.withLock { $0 = true }
        guard case .renewed(let text) = await files.look() else { throw Wrong() }
        #expect(text == "2")
        guard case .same = await files.look() else { throw Wrong() }
    }

    @Test func `an invalid access file is reported, and a later valid file is loaded`() async throws {
        let stage = try CertificateStage()
        try stage.put("client/app read *\n", "access")
        let (files, _) = try await WatchedFiles.access("\(stage.path)/access")
        let (results, sink) = AsyncStream.makeStream(of: Result<AccessFile, SecurityFileError>.self)
        let task = Task {
            await files.follow(every: .milliseconds(1), settling: .milliseconds(1)) { sink.yield($0) }
        }
        defer { task.cancel() }
        var told = results.makeAsyncIterator()
        try SecurityFile.put("client/app wriet *\n", at: "\(stage.path)/access")
        guard case .failure(let error) = await told.next() else { throw Wrong() }
        #expect("\(error)".contains("access: line 1: 'wriet' is not one of"))
        try SecurityFile.put("client/app write *\n", at: "\(stage.path)/access")
        let file = try #require(await told.next()).get()
        #expect(try file.grants(to: CertifiedName("client/app")).rightsToAll == [.observe, .read, .write])
    }

    @Test(arguments: [false, true])
    func `the initial load waits for files being replaced`(isOneMissing: Bool) async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let other = try CertificateStage(authority: stage.authority)
        try other.write("node/n1")
        // Simulate a replacement that has written the new key, but not yet the new certificate.
        try stage.put(try other.content("tls.key"), "tls.key")
        if isOneMissing { try FileManager.default.removeItem(atPath: "\(stage.path)/tls.key") }
        let reads = Mutex(0)
        let (_, credentials) = try await WatchedFiles<CertificateFiles, Credentials>.open {
            () throws(SecurityFileError) in
            let count = reads.withLock { count in
                count += 1
                return count
            }
            return try CertificateFiles(in: count == 1 ? stage.path : other.path)
        } check: { (files) async throws(SecurityFileError) in
            try await Credentials(files)
        }
        #expect(try credentials.name == CertifiedName("node/n1"))
    }

    private struct Wrong: Error {}
}
