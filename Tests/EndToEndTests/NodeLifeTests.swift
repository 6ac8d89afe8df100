import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests the startup and shutdown of a node process, and its error messages when it can't start.
@Suite(.serialized, .realProcesses) struct NodeLifeTests {
    private func withDirectory<Value>(_ body: (URL) async throws -> Value) async throws -> Value {
        let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-life-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        return try await body(directory)
    }

    private func node(_ name: String, in directory: URL, flags: [String] = []) throws -> NodeProcess {
        try NodeProcess(
            name, port: 0, dataDirectory: directory.appending(path: "data"), directory: directory, peers: [],
            flags: ["--command-max-bytes", "1048576", "--wal-max-size-bytes", "8388608"] + flags)
    }

    @Test func `SIGTERM and SIGINT shut a node down with exit status 0`() async throws {
        try await withDirectory { directory in
            for signal in [SIGTERM, SIGINT] {
                let node = try node("n1", in: directory)
                try await node.ready()
                node.signal(signal)
                #expect(try await node.ended() == 0)
            }
        }
    }

    @Test func `a second node on the same data directory is refused`() async throws {
        try await LocalCluster.with(1) { cluster in
            let intruder = try cluster.intruder(on: 1)
            #expect(try await intruder.ended() == 1)
            #expect(intruder.printed.contains("in use by another process"))
            #expect(intruder.printed.contains(cluster.dataDirectory(1).path(percentEncoded: false)))
            #expect(cluster["n1"].isRunning)
        }
    }

    @Test func `a node refuses to start on another node's data directory`() async throws {
        try await withDirectory { directory in
            let first = try node("n1", in: directory)
            try await first.ready()
            try await first.killed()
            let second = try node("n2", in: directory)
            #expect(try await second.ended() == 1)
            #expect(second.printed.contains("n1") && second.printed.contains("n2"))
        }
    }

    @Test func `a node refuses to start on a port that is in use`() async throws {
        try await LocalCluster.with(1) { cluster in
            try await withDirectory { directory in
                let second = try NodeProcess(
                    "n9", port: cluster["n1"].port, dataDirectory: directory.appending(path: "data"),
                    directory: directory, peers: [])
                #expect(try await second.ended() == 1)
                #expect(second.printed.contains("can't listen on 127.0.0.1:\(cluster["n1"].port)"))
            }
        }
    }

    @Test(arguments: [
        ["0000000000000001"], ["0000000000000002"], ["0000000000000001", "0000000000000002", "0000000000000003"],
    ])
    func `a node refuses to start if a write-ahead log file is missing`(lost: [String]) async throws {
        try await LocalCluster.with(1) { cluster in
            let client = try await cluster.client()
            _ = try await client.startCluster(ClusterName("kv"), machine: "kv", nodes: cluster.names)
            await client.shutdown()
            let log = cluster.dataDirectory(1).appending(path: "wal")
            _ = try await eventually("three files") {
                let names = try FileManager.default.contentsOfDirectory(atPath: log.path(percentEncoded: false))
                return names.filter { $0.hasSuffix(".wal") }.count == 3 ? true : nil
            }
            // Shut down gracefully, so that the node has also recorded the existence of the third file.
            cluster["n1"].signal(SIGTERM)
            try await cluster["n1"].ended()
            for name in lost { try FileManager.default.removeItem(at: log.appending(path: "\(name).wal")) }
            await #expect(throws: EndToEndError.self) { try await cluster.restart("n1") }
            #expect(try await cluster["n1"].ended() == 1)
            #expect(cluster["n1"].printed.contains("\(lost[0]).wal"), "\(cluster["n1"].printed)")
        }
    }

    @Test func `a node refuses to start if a write-ahead log file was truncated to zero bytes`() async throws {
        try await LocalCluster.with(1) { cluster in
            let client = try await cluster.client()
            _ = try await client.startCluster(ClusterName("kv"), machine: "kv", nodes: cluster.names)
            await client.shutdown()
            try await cluster["n1"].killed()
            let file = cluster.dataDirectory(1).appending(path: "wal/0000000000000001.wal")
            try Data().write(to: file)
            await #expect(throws: EndToEndError.self) { try await cluster.restart("n1") }
            #expect(try await cluster["n1"].ended() == 1)
            #expect(cluster["n1"].printed.contains("0000000000000001.wal"))
        }
    }

    @Test(arguments: [
        (["--wal-max-size-bytes", "0"], "wal-max-size-bytes"), (["--wal-sync-method", "none"], "wal-sync-method"),
        (["--peer", "n2"], "peers"), (["--log-level", "loud"], "log-level"),
        (["--command-max-bytes", "99999999"], "command-max-bytes"),
        (["--wal-max-size-bytes", "4096"], "wal-max-size-bytes"),
        (["--wal-max-files-behind", "0"], "wal-max-files-behind"),
        (["--segment-max-entries", "16777217"], "segment-max-entries"),
        (["--segment-max-bytes", "4095"], "segment-max-bytes"), (["--flush-min-bytes", "0"], "flush-min-bytes"),
        (["--snapshot-interval-bytes", "64k"], "snapshot-interval-bytes"),
        (["--snapshot-interval-entries", "0"], "snapshot-interval-entries"),
        (["--checkpoint-interval-entries", "0"], "checkpoint-interval-entries"),
        (["--log-tail-entries", "none"], "log-tail-entries"),
        (["--halt-differing", "some"], "halt-differing"),
        (["--tls", "maybe"], "tls"),
        (["--tls", "require"], "certs-dir"),
        (["--certs-dir", "/nowhere"], "/nowhere/ca.crt is missing"),
        (["--major-compaction-interval", "0"], "major-compaction-interval"),
        (["--cluster-setting", "jobs"], "cluster-settings"),
        (["--cluster-setting", "jobs:speed=1"], "cluster-settings"),
        (["--cluster-setting", "jobs*:segment-max-bytes=4095"], "cluster-settings"),
        (["--cluster-setting", "a/b:log-tail-entries=1"], "cluster-settings"),
    ])
    func `an invalid setting is rejected in one line that names it`(flags: [String], key: String) async throws {
        try await withDirectory { directory in
            let node = try NodeProcess(
                "n1", port: 0, dataDirectory: directory.appending(path: "data"), directory: directory, peers: [],
                flags: flags)
            #expect(try await node.ended() != 0)
            #expect(node.printed.contains(key), "\(node.printed)")
            #expect(node.printed.split(separator: "\n").count == 1, "\(node.printed)")
        }
    }

    @Test func `options override the settings file, and an unknown key in the file is rejected`() async throws {
        try await withDirectory { directory in
            let file = directory.appending(path: "node.yaml")
            try "log-level: error\ncommand-max-bytes: 1048576\nwal-max-size-bytes: 8388608\n".write(
                to: file, atomically: true, encoding: .utf8)
            let node = try NodeProcess(
                "n1", port: 0, dataDirectory: directory.appending(path: "data"), directory: directory, peers: [],
                flags: ["--config", file.path(percentEncoded: false)])
            try await node.ready()
            // Stop the node before reading its output, because it flushes all log lines on exit.
            node.signal(SIGTERM)
            try await node.ended()
            #expect(!node.printed.contains("recovered"), "the file's log level holds")
            let loud = try NodeProcess(
                "n1", port: 0, dataDirectory: directory.appending(path: "data"), directory: directory, peers: [],
                flags: ["--config", file.path(percentEncoded: false), "--log-level", "info", "--log-format", "json"])
            try await loud.ready()
            // The flag overrides the file.
            try await loud.prints("\"level\":\"info\"")
            try await loud.killed()
            try "wal-max-sise-bytes: 1\n".write(to: file, atomically: true, encoding: .utf8)
            let wrong = try NodeProcess(
                "n1", port: 0, dataDirectory: directory.appending(path: "data"), directory: directory, peers: [],
                flags: ["--config", file.path(percentEncoded: false)])
            #expect(try await wrong.ended() == 2)
            #expect(wrong.printed.contains("wal-max-sise-bytes"))
        }
    }

    @Test(.withoutCertificates("it speaks without TLS"))
    func `data that is not Flotilla's protocol closes only that connection`() async throws {
        try await LocalCluster.with(1) { cluster in
            let descriptor = try Sockets.tcp()
            defer { close(descriptor) }
            try #require(Sockets.connect(descriptor, toLoopbackPort: cluster["n1"].port))
            let request = Array("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8)
            #expect(write(descriptor, request, request.count) == request.count)
            var received: [UInt8] = []
            var chunk = [UInt8](repeating: 0, count: 1_024)
            while case let count = read(descriptor, &chunk, chunk.count), count > 0 { received += chunk[..<count] }
            #expect(received.count > 16 && received[4] == FrameType.error.rawValue, "an error frame, then the end")
            let client = try await cluster.client()
            #expect(try await client.clusters().isEmpty)
            await client.shutdown()
        }
    }
}
