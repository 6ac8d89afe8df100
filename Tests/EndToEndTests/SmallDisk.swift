import Foundation
import Synchronization

/// A small in-memory file system that is visible only to processes started with `launcher`.
///
/// A helper process holds the file system in a mount namespace, so no privileges are needed where user namespaces are
/// allowed. The test process accesses the files through `/proc`.
final class SmallDisk: Sendable {
    private let holder: SystemTool
    private let directory: URL

    /// Whether this host allows mounting such a file system.
    static let isPossible: Bool = {
        let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-mount-\(UUID().uuidString)")
        do {
            try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: directory) }
            let tool = try SystemTool(namespace + ["sh", "-c", mount(1, at: directory)])
            return tool.waitForEnd() == 0
        } catch { return false }
    }()

    private static let isRoot = geteuid() == 0

    private static let namespace = ["unshare", isRoot ? "-m" : "-rm", "--propagation", "private"]

    private static func mount(_ mebibytes: Int, at directory: URL) -> String {
        "mount -t tmpfs -o size=\(mebibytes)m tmpfs '\(directory.path(percentEncoded: false))'"
    }

    /// Mounts a file system of the given size on an existing directory.
    init(mebibytes: Int, at directory: URL) async throws {
        self.directory = directory
        let mount = Self.mount(mebibytes, at: directory)
        holder = try SystemTool(
            Self.namespace + [
                "sh", "-c", "\(mount) && touch '\(directory.path(percentEncoded: false))/mounted' && exec sleep 3600",
            ])
        let mark = path("mounted")
        _ = try await eventually("the mount") { FileManager.default.fileExists(atPath: mark) ? true : nil }
        try FileManager.default.removeItem(atPath: mark)
    }

    /// The command prefix that runs a program in the file system's mount namespace.
    var launcher: [String] {
        ["nsenter", "-t", "\(holder.processIdentifier)", "-m"] + (Self.isRoot ? [] : ["-U", "--preserve-credentials"])
    }

    /// Returns the path through which processes outside the namespace can access a file on this file system.
    func path(_ name: String) -> String {
        "/proc/\(holder.processIdentifier)/root\(directory.path(percentEncoded: false))/\(name)"
    }

    /// Uses up all free space by extending a ballast file. Call it again to use up space that was freed later.
    func fill() throws {
        let descriptor = open(path("ballast"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw EndToEndError("no ballast: \(errno)") }
        defer { close(descriptor) }
        let block = [UInt8](repeating: 0, count: 65_536)
        while write(descriptor, block, block.count) > 0 {}
        guard errno == ENOSPC else { throw EndToEndError("the disk could not be filled: \(errno)") }
    }

    /// Deletes the ballast file that `fill()` has written, if there is one.
    func makeRoom() throws {
        guard unlink(path("ballast")) == 0 || errno == ENOENT else { throw EndToEndError("no room: \(errno)") }
    }

    /// Terminates the helper process. The file system disappears once no other process uses it.
    func remove() { holder.kill() }
}

/// A system program that runs in the background, with its output discarded.
private final class SystemTool: Sendable {
    private let process: Mutex<Process>
    let processIdentifier: Int32

    init(_ command: [String]) throws {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = command
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.runInTurn()
        processIdentifier = process.processIdentifier
        self.process = Mutex(process)
    }

    func waitForEnd() -> Int32 {
        process.withLock { process in
            process.waitUntilExit()
            return process.terminationStatus
        }
    }

    func kill() {
        process.withLock { process in
            process.terminate()
            process.waitUntilExit()
        }
    }
}
