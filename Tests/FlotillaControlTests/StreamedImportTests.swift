import FlotillaTestNode
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests imports from a pipe, into which a program may keep writing indefinitely.
@Suite("Importing from a pipe", .timeLimit(.minutes(1)), .realTime)
struct StreamedImportTests {
    @Test("Lines from a pipe are stored while the pipe is still open")
    func endless() async throws {
        try await withNode { endpoint, node in
            let pipe = Pipe()
            async let ended = flotilla(["import", "-", "--endpoints", endpoint], from: pipe)
            for (text, key) in [("a\t1\nb", "a"), ("\t2\n", "b"), ("c\t3\nd\t4", "c")] {
                try pipe.fileHandleForWriting.write(contentsOf: Data(text.utf8))
                while await flotilla("get", key, "--endpoints", endpoint).exitCode != 0 { await Task.yield() }
            }
            #expect(await flotilla("get", "d", "--endpoints", endpoint).exitCode == 1, "its line may go on")
            try pipe.fileHandleForWriting.close()
            let ran = await ended
            #expect(ran.exitCode == 0, "\(ran.errors)")
            #expect(ran.output.hasPrefix("4 acknowledged, 0 "))
            #expect(await flotilla("get", "d", "--endpoints", endpoint).output == "4\n")
        }
    }

    @Test("A named pipe is read like standard input")
    func namedPipe() async throws {
        let directory = try TemporaryDirectory()
        let path = "\(directory.path)/pipe"
        #expect(mkfifo(path, 0o600) == 0)
        try await withNode { endpoint, _ in
            async let ended = flotilla("import", path, "--endpoints", endpoint)
            // Open the pipe for reading too, so that `open` does not block until the import has opened it.
            let pipe = FileHandle(fileDescriptor: open(path, O_RDWR | O_CLOEXEC), closeOnDealloc: true)
            try pipe.write(contentsOf: Data("a\t1\n".utf8))
            while await flotilla("get", "a", "--endpoints", endpoint).exitCode != 0 { await Task.yield() }
            try pipe.close()
            #expect(await ended.exitCode == 0)
        }
    }

    @Test("An invalid line stops the import, and the earlier lines remain stored")
    func badLine() async throws {
        try await withNode { endpoint, _ in
            let pipe = Pipe()
            try pipe.fileHandleForWriting.write(contentsOf: Data("a\t1\nb\t2\nbroken\nc\t3\n".utf8))
            let ran = await flotilla(["import", "-", "--endpoints", endpoint], from: pipe)
            #expect(ran.exitCode == 2)
            #expect(ran.errors.contains("standard input: line 3: no TAB between key and value"), "\(ran.errors)")
            #expect(ran.output.hasPrefix("2 acknowledged, 0 "))
            #expect(await flotilla("list", "--endpoints", endpoint).output == "a\t1\nb\t2\n")
        }
    }

    @Test("An import whose put is rejected exits even though the pipe stays open")
    func refused() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                guard case .commands(_, let items) = received else { return leads(received) }
                return [cluster.rejections(items, .tooLarge, from: cluster.nodes[0])]
            }
        } _: { endpoint, _ in
            let pipe = Pipe()
            try pipe.fileHandleForWriting.write(contentsOf: Data("a\t1\n".utf8))
            let ran = await flotilla(["import", "-", "--endpoints", endpoint], from: pipe)
            #expect(ran.exitCode == 1)
            #expect(ran.errors.contains("standard input: line 1: too_large"), "\(ran.errors)")
        }
    }

    @Test("With --format, all of standard input is validated before anything is stored")
    func checked() async throws {
        try await withNode { endpoint, node in
            let input = Array("key\tvalue\na\t1\nbroken\n".utf8)
            let ran = await flotilla(["import", "-", "--format", "tsv", "--endpoints", endpoint], input: input)
            #expect(ran.exitCode == 2)
            #expect(ran.errors == "flotilla: standard input: line 3: has no value. Nothing was stored\n")
            #expect(node.commands.isEmpty)
        }
    }
}
