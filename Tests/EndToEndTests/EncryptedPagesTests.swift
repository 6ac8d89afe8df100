import FlotillaTestNode
import Foundation
import TestSupport
import Testing

/// Tests the HTTPS pages of the exporter and the archiver, configured as in `docs/operate/security.md`.
@Suite(
    .serialized, .withoutCertificates("its fleets have certificates of their own"), .realProcesses,
    .requires("curl", "prometheus", "promtool"))
struct EncryptedPagesTests {
    private let folder = NSTemporaryDirectory() + "flotilla-pages-\(UUID().uuidString)"
    private var authority: String { "\(folder)/client/exporter/ca.crt" }
    private var password: String { "\(folder)/password" }

    private func curl(_ url: String, _ flags: String...) async throws -> ToolResult {
        try await run("/usr/bin/curl", ["-fsS", "--max-time", "20", "--cacert", authority] + flags + [url])
    }

    private func prepare() async throws {
        let made = try await run(
            "flotilla", ["certs", "create", folder, "--node", "n1", "--client", "exporter,archiver"])
        #expect(made.status == 0, "\(made.error)")
        try Data("open sesame\n".utf8).write(to: URL(filePath: password))
        try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: password)
    }

    @Test func `curl and Prometheus read the pages by HTTPS, with a password`() async throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await prepare()
        try await LocalCluster.with(1, flags: ["--certs-dir", "\(folder)/node/n1"]) { cluster in
            try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                let ports = try FreePorts.find(2)
                let common = ["--endpoints", cluster.endpointList, "--web-password-file", password]
                let exporter = try programs.start(
                    "flotilla-exporter",
                    common + ["--certs-dir", "\(folder)/client/exporter", "--listen", "127.0.0.1:\(ports[0])"])
                let database = cluster.directory.appending(path: "archive.db").path(percentEncoded: false)
                _ = try programs.start(
                    "flotilla-archiver",
                    ["run"] + common + [
                        "--certs-dir", "\(folder)/client/archiver", "--listen", "127.0.0.1:\(ports[1])", "--database",
                        database,
                    ])
                for (port, metric) in zip(ports, ["flotilla_up{node=\"n1\"} 1", "flotilla_archiver_clusters "]) {
                    let page = "https://localhost:\(port)"
                    _ = try await eventually("\(page) answers without a password") {
                        try await curl("\(page)/healthz").output == "ok\n" ? true : nil
                    }
                    #expect(try await curl("\(page)/metrics").error.contains("401"))
                    #expect(try await curl("\(page)/metrics", "--user", "me:wrong").error.contains("401"))
                    let metrics = try await curl("\(page)/metrics", "--user", "me:open sesame")
                    #expect(metrics.output.contains("\n\(metric)"), "\(metrics.error)")
                    #expect(try await curl("http://localhost:\(port)/healthz").status != 0)
                }
                #expect(exporter.printed.contains("ready exporter https://127.0.0.1:\(ports[0])/"))
                try await scrape(ports, cluster.directory, programs)
            }
        }
    }

    /// Starts Prometheus, and waits until it has scraped both the exporter and the archiver.
    private func scrape(_ ports: [UInt16], _ directory: URL, _ programs: ProgramProcess.Group) async throws {
        let jobs = zip(["exporter", "archiver"], ports).map { name, port in
            """
              - job_name: flotilla-\(name)
                scheme: https
                tls_config: { ca_file: "\(authority)", server_name: \(name) }
                basic_auth: { username: prometheus, password_file: "\(password)" }
                static_configs: [{ targets: ["127.0.0.1:\(port)"] }]
            """
        }
        let configuration = directory.appending(path: "prometheus.yml").path(percentEncoded: false)
        try "global: { scrape_interval: 1s }\nscrape_configs:\n\(jobs.joined(separator: "\n"))\n"
            .write(toFile: configuration, atomically: true, encoding: .utf8)
        let address = "127.0.0.1:\(try FreePorts.find(1)[0])"
        let data = directory.appending(path: "prometheus").path(percentEncoded: false)
        _ = try programs.start(
            "/usr/bin/prometheus",
            ["--config.file", configuration, "--storage.tsdb.path", data, "--web.listen-address", address])
        _ = try await eventually(within: 60, "it has scraped both") { () -> Bool? in
            let asked = try await run("/usr/bin/promtool", ["query", "instant", "http://\(address)", "count(up == 1)"])
            return asked.output.contains("=> 2 @") ? true : nil
        }
    }

    @Test func `an exporter that a node rejects logs the cause only once`() async throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await prepare()
        try await LocalCluster.with(1, flags: ["--certs-dir", "\(folder)/node/n1"]) { cluster in
            try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                let exporter = try programs.start(
                    "flotilla-exporter", ["--endpoints", cluster.endpointList, "--listen", "127.0.0.1:0"])
                let page = try await eventually("it is ready") {
                    exporter.printed.firstMatch(of: /ready exporter (\S+)\n/)?.1
                }
                // Each response contains the time at which the nodes were queried, so two distinct responses prove two
                // attempts.
                var answers: Set<String> = []
                _ = try await eventually("it has asked the node twice") {
                    answers.insert(try await curl("\(page)fleet.json").output)
                    return answers.count > 1 ? true : nil
                }
                exporter.signal(SIGTERM)
                #expect(try await exporter.ended() == 0)
                #expect(exporter.printed.matches(of: /warning .*certs-dir/).count == 1, "\(exporter.printed)")
            }
        }
    }
}
