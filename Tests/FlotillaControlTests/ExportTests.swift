import FlotillaCommandLine
import FlotillaControl
import FlotillaTestNode
import Foundation
import Synchronization
import TestSupport
import Testing

@Suite("Exporting", .timeLimit(.minutes(1)), .realTime, .serialized)
struct ExportTests {
    /// Keys and values of any bytes, as JSON Lines.
    private static let records = [
        #"{"key":"a","value":"1"}"#, #"{"key":"b\tc","value":"two\nlines\r"}"#, #"{"key":"d","value":"=1+1"}"#,
        #"{"key":"e","value":""}"#, #"{"key_base64":"/wA=","value_base64":"AP8K"}"#,
    ]

    @Test("What is exported is imported again byte for byte", arguments: ["tsv", "csv", "jsonl"])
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

    @Test("A file that has something in it is replaced only when that is asked for")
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

    @Test("Nothing would be left of an export that was killed")
    func killed() async throws {
        let directory = try TemporaryDirectory()
        let names = Mutex<[String]>([])
        guard let able = UnnamedFile.openToName(in: directory.path, permissions: 0o600) else { return }
        close(able)
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            // The node may outlive the test, and the directory must not.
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

    @Test("A name that promises another kind of file is refused")
    func otherKinds() async throws {
        for name in ["/tmp/all.xlsx", "/tmp/all.tsv.GZ", "/tmp/all.json"] {
            let ran = await flotilla("export", name)
            #expect(ran.exitCode == 2)
            #expect(ran.errors.contains("end the name with"), "\(ran.errors)")
        }
    }

    @Test("A full disk is told with the file's name")
    func fullDisk() async throws {
        try await withNode { endpoint, _ in
            _ = await flotilla("put", "a", "1", "--endpoints", endpoint)
            let ran = await flotilla("export", "/dev/full", "--endpoints", endpoint)
            #expect(ran.exitCode == 5)
            #expect(ran.errors.contains("/dev/full: No space left"), "\(ran.errors)")
        }
    }

    @Test("A pipe whose reader wants no more ends the export without an error")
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

    @Test("An export that fails leaves nothing, and the file that was there")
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
