import FlotillaCommandLine
import FlotillaStorage
import Foundation
import SystemPackage

/// The destination of an export: standard output, or a file that gets its name only when it is complete.
struct OutputFile {
    private enum Place {
        case output(ControlOutput)
        /// Something other than a regular file, such as a named pipe.
        case stream(FileDescriptor)
        /// A regular file that is moved to `path` once it is complete. Until then it has the temporary name
        /// `unfinished` or, if the system allows, no name at all, so that a killed export leaves no file.
        case file(FileDescriptor, path: String, unfinished: String?)
    }

    private let place: Place
    /// The destination's name in messages.
    private let name: String

    /// Opens the destination for writing.
    ///
    /// - Parameters:
    ///   - path: the file's path, or `-` for standard output.
    ///   - replaces: whether an existing, non-empty file may be overwritten.
    init(_ path: String, replaces: Bool, _ context: ControlContext) throws {
        name = path
        if path == "-" {
            place = .output(context.output)
            return
        }
        var status = stat()
        let isThere = stat(path, &status) == 0
        do {
            if isThere, status.st_mode & S_IFMT != S_IFREG {
                place = .stream(try FileDescriptor.open(FilePath(path), .writeOnly, options: .closeOnExec))
                return
            }
            guard !isThere || status.st_size == 0 || replaces else {
                throw ControlFailure(ControlFailure.refused, "\(path) already exists; --overwrite replaces it")
            }
            // Resolve symbolic links, so that the export replaces the link's target and not the link.
            let path = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
            // Copy the old file's permissions, so that users who could not read the old file can't read the new file.
            let permissions = FilePermissions(
                rawValue: isThere ? PrivateFiles.restricted(status.st_mode & 0o777) : PrivateFiles.fileMode)
            let directory = URL(fileURLWithPath: path).deletingLastPathComponent().path
            if let file = UnnamedFile.openToName(in: directory, permissions: permissions.rawValue) {
                place = .file(FileDescriptor(rawValue: file), path: path, unfinished: nil)
                return
            }
            let unfinished = Self.unfinishedName(path)
            let file = try FileDescriptor.open(
                FilePath(unfinished), .writeOnly, options: [.create, .exclusiveCreate, .closeOnExec],
                permissions: permissions)
            place = .file(file, path: path, unfinished: unfinished)
        } catch let error as Errno {
            throw ControlFailure(ControlFailure.refused, "can't write \(path): \(error)", code: .fileError)
        }
    }

    /// Whether a reader can see the output before it is complete.
    var isStream: Bool { if case .file = place { false } else { true } }

    private static func unfinishedName(_ path: String) -> String {
        path + "." + String(UInt32.random(in: .min ... .max), radix: 36) + ".tmp"
    }

    func write(_ bytes: [UInt8]) throws {
        switch place {
        case .output(let output):
            output.write(bytes)
            try output.check()
        case .stream(let file), .file(let file, _, _):
            do { try file.writeAll(bytes) } catch Errno.brokenPipe {
                // The reader has closed the pipe. Stop without an error message, as for standard output.
                throw ControlOutput.Ended()
            } catch {
                throw ControlFailure(
                    ControlFailure.incomplete, "can't write all of \(name): \(error)", code: .fileError)
            }
        }
    }

    /// Completes the export. A regular file is synced to disk and renamed to its final path.
    func finish() throws {
        switch place {
        case .output: break
        case .stream(let file): try file.close()
        case .file(let file, let path, let unfinished):
            let temporary = unfinished ?? Self.unfinishedName(path)
            guard DurableSync.all(file.rawValue) == 0, unfinished != nil || UnnamedFile.name(file.rawValue, temporary),
                rename(temporary, path) == 0
            else {
                let reason = Errno(rawValue: errno)
                unlink(temporary)
                throw ControlFailure(ControlFailure.incomplete, "can't write \(name): \(reason)", code: .fileError)
            }
            try? file.close()
            // Sync the directory to make the rename durable. Ignore errors, because some file systems can't sync a
            // directory and the file is complete anyway.
            let directory = URL(fileURLWithPath: path).deletingLastPathComponent().path
            if let directory = try? FileDescriptor.open(FilePath(directory), .readOnly, options: .closeOnExec) {
                _ = DurableSync.all(directory.rawValue)
                try? directory.close()
            }
        }
    }

    /// Closes the destination after an error, and deletes an incomplete regular file.
    func discard() {
        switch place {
        case .output: break
        case .stream(let file): try? file.close()
        case .file(let file, _, let unfinished):
            try? file.close()
            if let unfinished { unlink(unfinished) }
        }
    }
}
