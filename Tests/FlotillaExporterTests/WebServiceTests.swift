import FlotillaServing
import FlotillaWire
import Foundation
import Logging
import NIOSSL
import TestSupport
import Testing

/// Tests the HTTPS server of the archiver and the exporter from a client's point of view.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WebServiceTests {
    private func isFine(_ answer: String) -> Bool {
        answer.hasPrefix("HTTP/1.1 200 ") && answer.hasSuffix("\r\n\r\nthe secret\n")
    }

    @Test func `pages require TLS 1.3 but no client certificate`() async throws {
        let stage = try WebStage()
        var reader = try stage.renew()
        try await stage.serve(asksForPassword: false) { port in
            let page = try await reader.get("/page", at: port)
            #expect(isFine(page))
            reader.newestTLS = .tlsv12
            await #expect(throws: (any Error).self) { try await reader.get("/page", at: port) }
        }
    }

    @Test func `a port that is already in use is reported with its address`() async throws {
        let stage = try WebStage()
        _ = try stage.renew()
        try await stage.serve(asksForPassword: false) { port in
            let second = try WebService(
                at: NodeAddress(host: "127.0.0.1", port: UInt16(port)), name: "second", security: nil,
                logger: Logger(label: "web") { _ in SwiftLogNoOpLogHandler() }, onReady: { _ in }, addPages: { _ in })
            let error = await #expect(throws: (any Error).self) { try await second.run() }
            #expect(error.map { "\($0)" } == "can't listen on 127.0.0.1:\(port): Address already in use")
        }
    }

    @Test func `without the correct password, only the health check is accessible`() async throws {
        let stage = try WebStage()
        let reader = try stage.renew()
        try stage.setPassword("open: sesame\n")
        try await stage.serve(asksForPassword: true) { port in
            for name in ["", "prometheus"] {
                #expect(try await isFine(reader.get("/page", at: port, login: "\(name):open: sesame")))
            }
            for login in [nil, "", "open: sesame", "admin:", "admin:open", "admin:open: sesame "] {
                for path in ["/page", "/nowhere"] {
                    let answer = try await reader.get(path, at: port, login: login)
                    #expect(answer.hasPrefix("HTTP/1.1 401 "), "\(login ?? "none")")
                    #expect(answer.lowercased().contains("\r\nwww-authenticate: basic realm="))
                    #expect(answer.hasSuffix("\r\n\r\na password is needed\n"))
                }
            }
            #expect(try await reader.get("/healthz", at: port).hasSuffix("\r\n\r\nok\n"))
        }
    }

    @Test func `a changed password or certificate takes effect without a restart`() async throws {
        let stage = try WebStage()
        let old = try stage.renew()
        try stage.setPassword("old")
        try await stage.serve(asksForPassword: true) { port in
            #expect(try await isFine(old.get("/page", at: port, login: "me:old")))
            try stage.setPassword("new")
            while !isFine(try await old.get("/page", at: port, login: "me:new")) {}
            #expect(try await !isFine(old.get("/page", at: port, login: "me:old")))
            let new = try stage.renew()
            while (try? await new.get("/healthz", at: port)) == nil {}
            await #expect(throws: (any Error).self) { try await old.get("/healthz", at: port) }
        }
    }

    @Test func `invalid security settings are rejected with the setting's name`() async throws {
        let stage = try WebStage()
        func complaint(_ directory: String?, _ password: String?) async -> String {
            do {
                _ = try await WebSecurity.open(
                    certsDirectory: directory, passwordFile: password, logger: Logger(label: "web"))
                return "nothing"
            } catch { return "\(error)" }
        }
        #expect(
            await complaint(nil, stage.password)
                == "web-password-file: it needs certs-dir: passwords are not sent over plain connections")
        #expect(await complaint(stage.path, nil) == "certs-dir: \(stage.path)/ca.crt is missing")
        _ = try stage.renew()
        #expect(await complaint(stage.path, stage.password) == "web-password-file: \(stage.password) is missing")
        #expect(await complaint(stage.path, nil) == "nothing")
        #expect(await complaint(nil, nil) == "nothing")
    }
}
