import Foundation
import TestSupport
import Testing

/// Tests the archiver on a read-only disk.
@Suite(.serialized, .realProcesses) struct ArchiveDiskTests {
    private let program = Binaries.path("flotilla-archiver").path(percentEncoded: false)

    /// A Python script that runs a program without the Linux capability to override file permissions.
    private static let unprivileged = """
        import ctypes, os, sys
        PR_CAPBSET_DROP, CAP_DAC_OVERRIDE = 24, 1
        if ctypes.CDLL(None).prctl(PR_CAPBSET_DROP, ctypes.c_ulong(CAP_DAC_OVERRIDE)) != 0:
            sys.exit("can't drop CAP_DAC_OVERRIDE")
        os.execv(sys.argv[1], sys.argv[1:])
        """

    @Test func `an archive in a read-only directory can be verified, listed and restored`() async throws {
        try await ArchiverStage.with(1) { stage in
            let archiver = try stage.startArchiver()
            try await stage.reaches(try await stage.write(1...5))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let shelf = stage.cluster.directory.appending(path: "a shelf?").path(percentEncoded: false)
            try FileManager.default.createDirectory(atPath: shelf, withIntermediateDirectories: true)
            try FileManager.default.copyItem(atPath: stage.database, toPath: shelf + "/archive.db")
            #expect(chmod(shelf + "/archive.db", 0o444) == 0 && chmod(shelf, 0o555) == 0)
            defer { chmod(shelf, 0o755) }
            // Root can write to a read-only directory, so drop that capability when the test runs as root.
            let reader = geteuid() == 0 ? ["python3", "-c", Self.unprivileged, program] : [program]
            let restore = [
                "--endpoints", stage.cluster.endpointList, "--from", "kv", "--cluster", "back", "--members", "n1",
            ]
            for words in [["verify"], ["list"], ["restore"] + restore] {
                let ran = try await run("/usr/bin/env", reader + words + ["--database", shelf + "/archive.db"])
                #expect(ran.status == 0, "\(ran.error)")
            }
            #expect(try FileManager.default.contentsOfDirectory(atPath: shelf) == ["archive.db"])
        }
    }
}
