import FlotillaTestNode
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// The exporter with real nodes, and with a real Prometheus.
@Suite(.serialized, .realProcesses, .requires("curl", "prometheus", "promtool")) struct ExporterTests {
    private struct Stage {
        let cluster: LocalCluster
        let programs: ProgramProcess.Group
        /// The URL scheme and address of the exporter's pages.
        let exporter: (scheme: String, address: String)

        /// Fetches `path` with curl, from the exporter unless `page` names another server.
        func get(
            _ path: String, _ flags: String..., at page: (scheme: String, address: String)? = nil
        ) async throws -> ToolResult {
            let (scheme, address) = page ?? exporter
            return try await run(
                "/usr/bin/curl", ["-fsS", "--max-time", "20"] + flags + ["\(scheme)://\(address)\(path)"])
        }

        /// Scrapes the metrics, checks that no sample is duplicated, and returns the values by series.
        func samples(_ path: String = "/metrics") async throws -> [String: Double] {
            let scraped = try await get(path)
            #expect(scraped.status == 0, "\(scraped.error)")
            var samples: [String: Double] = [:]
            for line in scraped.output.split(separator: "\n") where !line.hasPrefix("#") {
                let parts = line.split(separator: " ")
                #expect(samples[String(parts[0])] == nil, "\(parts[0]) comes twice")
                samples[String(parts[0])] = Double(parts[1])
            }
            return samples
        }
    }

    private func onStage(_ flags: [String] = [], _ body: (Stage) async throws -> Void) async throws {
        try await LocalCluster.with(3) { cluster in
            try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                let port = try FreePorts.find(1)[0]
                let process = try programs.start(
                    "flotilla-exporter", ["--endpoints", cluster.endpointList, "--listen", "127.0.0.1:\(port)"] + flags)
                _ = try await eventually("it is ready") { process.printed.contains("ready exporter") ? true : nil }
                let started = try await flotilla(
                    "cluster", "start", "kv", "--members", "n1,n2,n3", endpoints: cluster.endpointList)
                #expect(started.status == 0, "\(started.error)")
                try await cluster.waitForAgreement(in: "kv")
                try await body(
                    Stage(cluster: cluster, programs: programs, exporter: FleetCertificates.page(on: port)))
                process.signal(SIGTERM)
                #expect(try await process.ended() == 0, "\(process.printed)")
            }
        }
    }

    @Test(.certificates) func `the exporter reports the fleet, and reports a killed node as down`() async throws {
        try await onStage(["--timeout", "2"]) { stage in
            for number in 0..<20 {
                #expect(try await flotilla("put", "k\(number)", "v", endpoints: stage.cluster.endpointList).status == 0)
            }
            let samples = try await stage.samples()
            for name in ["n1", "n2", "n3"] { #expect(samples["flotilla_up{node=\"\(name)\"}"] == 1) }
            #expect(samples["flotilla_clusters"] == 1 && samples["flotilla_clusters_without_leader"] == 0)
            let commands = samples.filter { $0.key.hasPrefix("flotilla_commands_total{") }.values.reduce(0, +)
            let latencies = samples.filter { $0.key.hasPrefix("flotilla_commit_latency_seconds_count") }.values.reduce(
                0, +)
            #expect(commands == 20 && latencies == 20)
            #expect(!samples.keys.contains { $0.contains("cluster=") })
            let details = try await stage.samples("/metrics?details=k*")
            #expect(details.keys.filter { $0.hasPrefix("flotilla_server_applied_index") }.count == 3)
            #expect(details.filter { $0.key.hasPrefix("flotilla_server_is_leader") }.values.reduce(0, +) == 1)
            #expect(try await stage.get("/healthz").output == "ok\n")
            #expect(try await stage.get("/").output.contains("<title>Flotilla</title>"))
            #expect(try await stage.get("/nowhere").status != 0)
            let open = try await stage.get("/metrics", "-H", "Accept: application/openmetrics-text; version=1.0.0")
            #expect(open.output.hasSuffix("# EOF\n"))
            stage.cluster["n2"].signal(SIGKILL)
            try await stage.cluster["n2"].ended()
            // Retry, because the exporter may serve a cached result from before the kill.
            let after = try await eventually("it is seen") { () -> [String: Double]? in
                let samples = try await stage.samples()
                return samples["flotilla_up{node=\"n2\"}"] == 0 ? samples : nil
            }
            #expect(after["flotilla_up{node=\"n1\"}"] == 1 && after["flotilla_servers{node=\"n2\"}"] == nil)
            #expect(try await stage.get("/fleet.json").output.contains("\"isUp\":false"))
            _ = try await eventually("its member is named") {
                try await stage.get("/fleet.json").output.contains(#""missingNodes":["n2"]"#) ? true : nil
            }
        }
    }

    /// A node that accepts connections but never responds must not delay a scrape beyond the timeout.
    @Test func `a hanging node is reported as down, and concurrent scrapes share one timeout`() async throws {
        try await onStage(["--timeout", "1"]) { stage in
            _ = try await stage.samples()
            stage.cluster["n3"].signal(SIGSTOP)
            // Retry, because the exporter may serve a cached result from before the node was suspended.
            _ = try await eventually("it is seen") { () -> Bool? in
                try await stage.samples()["flotilla_up{node=\"n3\"}"] == 0 ? true : nil
            }
            let began = ContinuousClock.now
            let scrapes = try await run(
                "/bin/sh",
                [
                    "-c",
                    "seq 8 | xargs -P 8 -n 1 curl -fsS --max-time 20 "
                        + "\(stage.exporter.scheme)://\(stage.exporter.address)/metrics -G -d",
                ])
            let down = scrapes.output.components(separatedBy: "flotilla_up{node=\"n3\"} 0\n").count - 1
            #expect(down == 8, "\(scrapes.error)")
            #expect(ContinuousClock.now - began < .seconds(8), "one after the other they would take longer")
            stage.cluster["n3"].signal(SIGCONT)
            _ = try await eventually("it answers again") { () -> Bool? in
                try await stage.samples()["flotilla_up{node=\"n3\"}"] == 1 ? true : nil
            }
        }
    }

    @Test func `Prometheus scrapes the exporter and evaluates the alert rules`() async throws {
        try await onStage { stage in
            #expect(try await flotilla("put", "a", "1", endpoints: stage.cluster.endpointList).status == 0)
            let scraped = stage.cluster.directory.appending(path: "metrics.txt").path(percentEncoded: false)
            try await stage.get("/metrics?details=*").output.write(toFile: scraped, atomically: true, encoding: .utf8)
            let checked = try await run("/bin/sh", ["-c", "promtool check metrics < '\(scraped)'"])
            #expect(checked.status == 0 && checked.error.isEmpty, "\(checked.output)\(checked.error)")
            let configuration = stage.cluster.directory.appending(path: "prometheus.yml").path(percentEncoded: false)
            let rules = Binaries.repository.appending(path: "ops/prometheus/flotilla.rules.yml").path(
                percentEncoded: false)
            try """
            global: { scrape_interval: 1s, evaluation_interval: 1s }
            rule_files: ["\(rules)"]
            scrape_configs:
              - job_name: flotilla
                scheme: \(stage.exporter.scheme)
                static_configs: [{ targets: ["\(stage.exporter.address)"] }]
            """.write(toFile: configuration, atomically: true, encoding: .utf8)
            let address = "127.0.0.1:\(try FreePorts.find(1)[0])"
            let data = stage.cluster.directory.appending(path: "prometheus").path(percentEncoded: false)
            _ = try stage.programs.start(
                "/usr/bin/prometheus",
                ["--config.file", configuration, "--storage.tsdb.path", data, "--web.listen-address", address])
            func value(_ query: String) async throws -> Double? {
                let asked = try await stage.get(
                    "/api/v1/query", "--get", "--data-urlencode", "query=\(query)", at: ("http", address))
                guard asked.status == 0,
                    let answer = try JSONSerialization.jsonObject(with: Data(asked.output.utf8)) as? [String: Any],
                    let result = (answer["data"] as? [String: Any])?["result"] as? [[String: Any]],
                    let text = (result.first?["value"] as? [Any])?.last as? String
                else { return nil }
                return Double(text)
            }
            _ = try await eventually(within: 60, "it has scraped") { () -> Bool? in
                try await value("count(flotilla_up == 1)") == 3 ? true : nil
            }
            _ = try await eventually(within: 60, "the command is counted") { () -> Bool? in
                try await value("sum(flotilla_commands_total)") == 1 ? true : nil
            }
            stage.cluster["n1"].signal(SIGKILL)
            _ = try await eventually(within: 60, "a node is seen to be down") { () -> Bool? in
                try await value("flotilla_up{node=\"n1\"}") == 0 ? true : nil
            }
            _ = try await eventually(within: 60, "the rules see it too") { () -> Bool? in
                try await value("count(ALERTS{alertname=~\"Flotilla.*\"})") ?? 0 > 0 ? true : nil
            }
        }
    }

    @Test func `alerts and dashboards use only metrics that the exporter or archiver exports`() async throws {
        try await onStage { stage in
            #expect(try await flotilla("put", "a", "1", endpoints: stage.cluster.endpointList).status == 0)
            let port = try FreePorts.find(1)[0]
            let page = FleetCertificates.page(on: port)
            let database = stage.cluster.directory.appending(path: "archive.db").path(percentEncoded: false)
            _ = try stage.programs.start(
                "flotilla-archiver",
                [
                    "run", "--endpoints", stage.cluster.endpointList, "--database", database, "--listen",
                    "127.0.0.1:\(port)",
                ])
            // Wait for an archived snapshot, because some metrics are exported only after that.
            let archiver = try await eventually("the archiver has a snapshot") { () -> String? in
                let scraped = try await stage.get("/metrics", at: page).output
                return scraped.contains("\nflotilla_archiver_oldest_restorable_timestamp_seconds{") ? scraped : nil
            }
            #expect(try await stage.get("/healthz", at: page).output == "ok\n")
            let exporter = try await stage.get("/metrics?details=*").output
            var files: [String] = []
            for (name, text) in [("exporter", exporter), ("archiver", archiver)] {
                let file = stage.cluster.directory.appending(path: "\(name).txt").path(percentEncoded: false)
                try text.write(toFile: file, atomically: true, encoding: .utf8)
                let checked = try await run("/bin/sh", ["-c", "promtool check metrics < '\(file)'"])
                #expect(checked.status == 0 && checked.error.isEmpty, "\(name): \(checked.output)\(checked.error)")
                files.append(file)
            }
            let script = Binaries.repository.appending(path: "Tests/scripts/check-dashboards").path(
                percentEncoded: false)
            let checked = try await run(script, files)
            #expect(checked.status == 0, "\(checked.output)\(checked.error)")
        }
    }
}
