import Flotilla
import Foundation
import TestSupport
import Testing

/// Tests `flotilla lock NAME -- COMMAND` with real processes.
///
/// The tests of a command's descendants require Linux, because only there does the watchdog track all of them.
@Suite(.serialized, .realProcesses) struct LockCommandTests {
    private static let flags = ["--session-lease-seconds", "5"]

    private func withLocks(_ body: (LocalCluster, ProgramProcess.Group) async throws -> Void) async throws {
        try await LocalCluster.with(1, flags: Self.flags) { cluster in
            let start = try await flotilla(
                "cluster", "start", "locks", "--machine", "locks", "--members", "n1", endpoints: cluster.endpointList)
            #expect(start.status == 0)
            try await ProgramProcess.Group.with(in: cluster.directory) { try await body(cluster, $0) }
        }
    }

    private func lock(_ arguments: String..., in cluster: LocalCluster) async throws -> ToolResult {
        try await flotilla(["lock", "a", "--cluster", "locks"] + arguments, endpoints: cluster.endpointList)
    }

    private func arguments(_ options: [String], _ script: String, in cluster: LocalCluster) -> [String] {
        ["--endpoints", cluster.endpointList, "lock", "a", "--cluster", "locks"] + options + ["--", "sh", "-c", script]
    }

    /// Runs `script` under the lock, and waits until the script has printed "has it".
    ///
    /// - Parameter launcher: a wrapper command, such as `sh -c`, that starts `flotilla`.
    private func hold(
        _ script: String, options: [String] = [], through launcher: [String] = [], in cluster: LocalCluster,
        _ programs: ProgramProcess.Group
    ) async throws -> ProgramProcess {
        let command = launcher + [Binaries.path("flotilla").path] + arguments(options, script, in: cluster)
        let holder = try programs.start("/usr/bin/env", command)
        _ = try await eventually("it has the lock") { holder.printed.contains("has it") ? true : nil }
        return holder
    }

    /// A script that exits on SIGTERM, with a child process (the worker) that ignores SIGTERM. The worker prints its
    /// process ID.
    private static let deafWorker = #"sh -c 'trap "" TERM; echo worker $$ has it; exec sleep 600'; echo done"#

    /// Returns a Python script that runs `statement`, and then executes the command in its arguments.
    private static func python(_ statement: String) -> String {
        "import os, signal, sys; \(statement); os.execvp(sys.argv[1], sys.argv[1:])"
    }

    private func worker(of holder: ProgramProcess) throws -> pid_t {
        try #require(holder.printed.firstMatch(of: #/worker (\d+) has/#).flatMap { pid_t($0.output.1) })
    }

    @Test func `a command receives its fencing token, and its exit status is passed on`() async throws {
        try await withLocks { cluster, _ in
            var last: UInt64 = 0
            for _ in 0..<2 {
                let ran = try await lock("--", "sh", "-c", "echo $FLOTILLA_LOCK_TOKEN; exit 7", in: cluster)
                let token = try #require(UInt64(ran.output.trimmingCharacters(in: .newlines)))
                #expect(ran.status == 7 && token > last && ran.error.isEmpty)
                last = token
            }
            let script = #"""
                export A="$(printf '\353')"
                "$0" lock a --cluster locks "$@" -- sh -c '[ "$A" = "$(printf "\353")" ]'
                """#
            let program = Binaries.path("flotilla").path(percentEncoded: false)
            let bytes = try await run("/bin/sh", ["-c", script, program, "--endpoints", cluster.endpointList])
            #expect(bytes.status == 0, "a variable that is no UTF-8 keeps its bytes: \(bytes.error)")
            #expect(try await lock("--", "true", in: cluster).status == 0)
            #expect(try await lock("--", "sh", "-c", "kill -9 $$", in: cluster).status == 137)
            #expect(try await lock("--", "/there/is/no/such/program", in: cluster).status == 127)
            let file = cluster.directory.appending(path: "text").path(percentEncoded: false)
            try Data("text".utf8).write(to: URL(filePath: file))
            #expect(try await lock("--", file, in: cluster).status == 126)
            let nowhere = try await flotilla(
                "lock", "a", "--cluster", "nothing", "--", "true", endpoints: cluster.endpointList)
            #expect(nowhere.status == 125 && nowhere.error.contains("unknown_cluster"))
        }
    }

    @Test func `a second lock command waits or times out until the first command has exited`() async throws {
        try await withLocks { cluster, programs in
            let holder = try await hold("echo has it; exec sleep 60", in: cluster, programs)
            let late = try await lock("--wait", "0", "--", "true", in: cluster)
            #expect(late.status == 124 && late.error.contains("timed out waiting for lock 'a'"))
            holder.signal(SIGTERM)
            #expect(try await holder.ended() == 143, "the command got the signal")
            #expect(try await lock("--wait", "20", "--", "true", in: cluster).status == 0)
        }
    }

    @Test func `the command is terminated when the lock is lost`() async throws {
        try await withLocks { cluster, programs in
            let holder = try await hold(
                "trap 'echo the trap ran; exit 0' TERM; echo has it; while :; do sleep 0.1; done", in: cluster,
                programs)
            try await cluster["n1"].killed()
            #expect(try await holder.ended() == 123)
            #expect(holder.printed.contains("the trap ran") && holder.printed.contains("lock 'a' was lost"))
        }
    }

    @Test(.requiresLinux)
    func `a child that ignores SIGTERM is killed on lock loss, despite a long grace period`() async throws {
        try await withLocks { cluster, programs in
            let holder = try await hold(
                Self.deafWorker, options: ["--lease", "3", "--grace", "600"], in: cluster, programs)
            try await cluster["n1"].killed()
            #expect(try await holder.ended() == 123)
            #expect(kill(try worker(of: holder), 0) != 0)
        }
    }

    @Test(.requiresLinux, arguments: [SIGKILL, SIGUSR1, SIGSTOP])
    func `the command of a killed or suspended holder is gone before the next client gets the lock`(
        _ signal: Int32
    ) async throws {
        try await withLocks { cluster, programs in
            let holder = try await hold(
                Self.deafWorker, options: ["--lease", "3", "--grace", "600"], in: cluster, programs)
            holder.signalWithoutChildren(signal)
            let next = try await lock("--", "sh", "-c", "! kill -0 \(worker(of: holder))", in: cluster)
            #expect(next.status == 0)
            guard signal == SIGSTOP else { return }
            holder.signal(SIGCONT)
            #expect(try await holder.ended() == 123)
        }
    }

    @Test(.requiresLinux)
    func `the lock is held until the command's child processes have exited too`() async throws {
        try await withLocks { cluster, programs in
            let holder = try await hold(Self.deafWorker, in: cluster, programs)
            holder.signal(SIGTERM)
            _ = try await eventually("it waits") { holder.printed.contains("waiting for the processes") ? true : nil }
            #expect(try await lock("--wait", "0", "--", "true", in: cluster).status == 124)
            kill(try worker(of: holder), SIGKILL)
            #expect(try await holder.ended() == 143)
        }
    }

    @Test(.requiresLinux)
    func `SIGINT terminates the command's background processes`() async throws {
        try await withLocks { cluster, programs in
            // Restore SIGINT, which is ignored if a shell has started the tests in the background.
            let launcher = ["python3", "-c", Self.python("signal.signal(signal.SIGINT, signal.SIG_DFL)")]
            let holder = try await hold("sleep 600 & echo has it", through: launcher, in: cluster, programs)
            _ = try await eventually("it waits") { holder.printed.contains("waiting for the processes") ? true : nil }
            holder.signal(SIGINT)
            #expect(try await holder.ended() == 0)
        }
    }

    @Test(.requiresLinux)
    func `a child in another process group is terminated, but a daemon keeps running`() async throws {
        try await withLocks { cluster, programs in
            let child = "sh -c 'echo worker $$ has it; exec sleep 600'"
            let (newSession, newGroup) = (Self.python("os.setsid()"), Self.python("os.setpgid(0, 0)"))
            let daemon = try await hold("python3 -c '\(newSession)' \(child) &", in: cluster, programs)
            let number = try worker(of: daemon)
            defer { #expect(kill(number, SIGKILL) == 0) }
            #expect(try await daemon.ended() == 0)
            let holder = try await hold("python3 -c '\(newGroup)' \(child); echo done", in: cluster, programs)
            holder.signal(SIGTERM)
            #expect(try await holder.ended() == 143)
            #expect(kill(try worker(of: holder), 0) != 0)
        }
    }

    @Test func `a signal that was ignored at the start stays ignored`() async throws {
        try await withLocks { cluster, programs in
            let launcher = ["sh", "-c", #"trap "" HUP; exec "$@""#, "sh"]
            let holder = try await hold(
                "kill -HUP $$; echo has it; exec sleep 600", through: launcher, in: cluster, programs)
            holder.signal(SIGHUP)
            holder.signal(SIGTERM)
            #expect(try await holder.ended() == 143)
        }
    }

    @Test func `other clients see the holder's name`() async throws {
        try await withLocks { cluster, programs in
            _ = try await hold("echo has it; exec sleep 600", options: ["--name", "nightly"], in: cluster, programs)
            let client = try await cluster.client()
            let holder = try await client.locks("locks").holder(of: "a")
            await client.shutdown()
            #expect(holder?.name == "nightly")
        }
    }

    @Test func `without --cluster, the error lists the clusters that run the locks state machine`() async throws {
        try await withLocks { cluster, _ in
            let ran = try await flotilla("lock", "a", "--", "true", endpoints: cluster.endpointList)
            #expect(
                ran.status == 125 && ran.error.hasSuffix("These clusters run the state machine 'locks': locks\n"),
                "\(ran.error)")
        }
    }

    /// A Python script that runs a program on a pseudo-terminal, with a pipe as its standard input. The script types
    /// its first argument once the program has printed "has it", and exits with the program's status.
    private static let typist = """
        import contextlib, os, pty, signal, sys
        child, terminal = pty.fork()
        if child == 0:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            os.dup2(os.pipe()[0], 0)
            os.execv(sys.argv[2], sys.argv[2:])
        printed = b""
        while b"has it" not in printed: printed += os.read(terminal, 1000)
        os.write(terminal, sys.argv[1].encode())
        # On macOS, a process can't exit while its terminal has unread output. Linux reports the end as an error.
        with contextlib.suppress(OSError):
            while os.read(terminal, 1000): pass
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        """

    @Test(arguments: [("7\n", 7), ("\u{3}", 130)] as [(String, Int32)])
    func `the command can read from the terminal and receives Ctrl-C`(keys: String, status: Int32) async throws {
        try await withLocks { cluster, programs in
            let command = arguments([], "echo has it; read status </dev/tty; exit $status", in: cluster)
            let typist = try programs.start(
                "/usr/bin/env", ["python3", "-c", Self.typist, keys, Binaries.path("flotilla").path] + command)
            #expect(try await typist.ended() == status)
            #expect(try await lock("--wait", "0", "--", "true", in: cluster).status == 0)
        }
    }
}
