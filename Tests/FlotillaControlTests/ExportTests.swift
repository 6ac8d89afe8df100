import FlotillaCommandLine
import FlotillaControl
import FlotillaTestNode
import Foundation
import Synchronization
import TestSupport
import Testing

@Suite("Exporting", .timeLimit(.minutes(1)), .realTime, .serialized)
struct ExportTests {
    /// Sample records with control characters and binary data, as JSON Lines.
    private static let records = [
        #"{"key":"a","value":"1"}"#, #"{"key":"b\tc","value":"two\nlines\r"}"#, #"{"key":"d","value":"=1+1"}"#,
        #"{"key":"e","value":""}"#, #"{"key_base64":"/wA=","value_base64":"AP8K"}"#,
    ]

    @Test("An exported file is imported again byte for byte", arguments: ["tsv", "csv", "jsonl"])
    func roundTrip(_ format: String) async throws {
        let directory = try TemporaryDirectory()
        let path = "\(directory.path)/all.\(format)"
        try await withNode { endpoint, _ in
            let records = try TemporaryFile(Self.records.joined(separator: "\n"), ending: ".jsonl")
            #expect(await flotilla("import", records.path, "--endpoints", endpoint).exitCode == 0)
            let ran = await flotilla("export", path, "--endpoints", endpoint)
            #expect(ran.output == "5 records in \(path)\n", "\(ran.errors)")
        }
        try await withNode { endpoint, _ in
            let ran = await flotilla("import", path, "--endpoints", endpoint)
            #expect(ran.exitCode == 0, "\(ran.errors)")
            let again = await flotilla("export", "-", "--format", "jsonl", "--endpoints", endpoint)
            #expect(again.output == Self.records.joined(separator: "\n") + "\n")
            #expect(again.errors.isEmpty)
        }
        #expect(directory.names == ["all.\(format)"])
    }

    @Test("A non-empty file is replaced only with --overwrite")
    func overwrite() async throws {
        let file = try TemporaryFile("mine", ending: ".tsv")
        let empty = try TemporaryFile("", ending: ".tsv")
        chmod(empty.path, 0o600)
        try await withNode { endpoint, _ in
            _ = await flotilla("put", "a", "1", "--endpoints", endpoint)
            let refused = await flotilla("export", file.path, "--endpoints", endpoint)
            #expect(refused.exitCode == 1)
            #expect(refused.errors.contains("already exists"))
            let kept = try String(contentsOfFile: file.path, encoding: .utf8)
            #expect(kept == "mine")
            for arguments in [[file.path, "--overwrite"], [empty.path]] {
                #expect(await flotilla(["export"] + arguments + ["--endpoints", endpoint]).exitCode == 0)
                let written = try String(contentsOfFile: arguments[0], encoding: .utf8)
                #expect(written == "a\t1\n")
            }
            let permissions = try FileManager.default.attributesOfItem(atPath: empty.path)[.posixPermissions]
            #expect((permissions as? NSNumber)?.intValue == 0o600, "what is private stays so")
        }
    }

    /// Only Linux can create a file without a name, and name it later.
    @Test("An export has no visible file until it is complete, so a killed export leaves nothing", .requiresLinux)
    func killed() async throws {
        let directory = try TemporaryDirectory()
        let names = Mutex<[String]>([])
        guard let able = UnnamedFile.openToName(in: directory.path, permissions: 0o600) else { return }
        close(able)
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            // Capture only the path, because the node may outlive the test and would keep the directory from being
            // deleted.
            return { [path = directory.path] received in
                if case .queries = received { names.withLock { $0 += TemporaryDirectory.names(in: path) } }
                return leads(received)
            }
        } _: { endpoint, _ in
            let ran = await flotilla("export", "\(directory.path)/all.tsv", "--endpoints", endpoint)
            #expect(ran.exitCode == 0, "\(ran.errors)")
        }
        #expect(names.withLock { $0 } == [])
        #expect(directory.names == ["all.tsv"])
    }

    @Test("A file extension of an unsupported format is rejected")
    func otherKinds() async throws {
        for name in ["/tmp/all.xlsx", "/tmp/all.tsv.GZ", "/tmp/all.json"] {
            let ran = await flotilla("export", name)
            #expect(ran.exitCode == 2)
            #expect(ran.errors.contains("end the name with"), "\(ran.errors)")
        }
    }

    @Test("A full disk is reported with the file's name", .requiresLinux)
    func fullDisk() async throws {
        try await withNode { endpoint, _ in
            _ = await flotilla("put", "a", "1", "--endpoints", endpoint)
            let ran = await flotilla("export", "/dev/full", "--endpoints", endpoint)
            #expect(ran.exitCode == 5)
            #expect(ran.errors.contains("/dev/full: No space left"), "\(ran.errors)")
        }
    }

    /// SwiftNIO makes the whole process ignore SIGPIPE only on Linux. Elsewhere, the signal would end the test process.
    @Test("The export ends without an error if the reader closes the pipe", .requiresLinux)
    func readerHasGone() async throws {
        let directory = try TemporaryDirectory()
        let path = "\(directory.path)/pipe"
        #expect(mkfifo(path, 0o600) == 0)
        let reader = Mutex<Int32?>(open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC))
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                // The export has opened the pipe by now.
                if case .queries = received {
                    reader.withLock { reader in
                        if let open = reader { close(open) }
                        reader = nil
                    }
                }
                return leads(received)
            }
        } _: { endpoint, _ in
            _ = await flotilla("put", "a", "1", "--endpoints", endpoint)
            let ran = await flotilla("export", path, "--endpoints", endpoint)
            #expect(ran.exitCode == 0, "\(ran.errors)")
            #expect(ran.errors.isEmpty)
        }
    }

    @Test("A failed export creates no file and leaves an existing file unchanged")
    func failure() async throws {
        let directory = try TemporaryDirectory()
        let old = "\(directory.path)/old.csv"
        try Data("old".utf8).write(to: URL(fileURLWithPath: old))
        try await withNode(machine: "counter", { $0.leadsCounter() }) { endpoint, _ in
            for arguments in [["\(directory.path)/new.csv"], [old, "--overwrite"]] {
                #expect(await flotilla(["export"] + arguments + ["--endpoints", endpoint]).exitCode == 1)
            }
        }
        #expect(directory.names == ["old.csv"])
        #expect(try String(contentsOfFile: old, encoding: .utf8) == "old")
        let nowhere = await flotilla("export", "\(directory.path)/no/such.csv")
        #expect(nowhere.exitCode == 1)
        #expect(nowhere.errors.contains("No such file or directory"))
    }
}
