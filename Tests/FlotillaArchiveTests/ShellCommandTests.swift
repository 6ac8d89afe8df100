import FlotillaCommandLine
import Foundation
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests how the archiver runs the operator's copy command.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ShellCommandTests {
    @Test(arguments: [("exit 0", 0), ("exit $STATUS", 7), ("kill -9 $$", 137)] as [(String, Int32)])
    func `a command's exit status matches that of a shell`(text: String, status: Int32) async throws {
        #expect(try await ShellCommand(text: text).run(with: ["STATUS": "7"]) == status)
    }

    /// Only on Linux are `/dev/stdin` and `/dev/stdout` links to the open files, which `-ef` can compare.
    @Test(.requiresLinux) func `a command gets no input and prints to standard error`() async throws {
        let command = ShellCommand(text: "[ /dev/stdin -ef /dev/null ] && [ /dev/stdout -ef /dev/zero ]")
        // Wrap the command in a shell that sets up known streams, because the test runner's own streams are unknown.
        let shell = ["/bin/sh", "-c", #"exec "$@" </dev/urandom >/dev/null 2>/dev/zero"#, "sh"]
        let child = try ChildProcess(shell + command.arguments, environment: [:], grace: .zero)
        #expect(try await child.ended().status == 0)
    }

    @Test func `cancelling the task terminates the command`() async throws {
        let task = Task { try await ShellCommand(text: "exec sleep 3600").run(with: [:]) }
        task.cancel()
        #expect(try await task.value == 128 + 15)
    }

    @Test func `a command that ignores SIGTERM is killed after its grace period`() async throws {
        let pipe = ["PIPE": FileManager.default.temporaryDirectory.appending(path: UUID().uuidString).path]
        try #require(try await ShellCommand(text: #"mkfifo "$PIPE""#).run(with: pipe) == 0)
        let deaf = ShellCommand(text: #"trap '' TERM; echo >"$PIPE"; exec sleep 3600"#, grace: .milliseconds(10))
        let task = Task { try await deaf.run(with: pipe) }
        // Read from the pipe to wait until the first command has started to ignore SIGTERM.
        #expect(try await ShellCommand(text: #"read line <"$PIPE"; rm "$PIPE""#).run(with: pipe) == 0)
        task.cancel()
        #expect(try await task.value == 128 + 9)
    }
}
