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
        /// A file that has a temporary name until it is complete. If possible it has no name at all, so that a killed
        /// export leaves nothing.
        case file(FileDescriptor, path: String, unfinished: String?)
    }

    private let place: Place
    /// The destination's name in messages.
    private let name: String

    /// - Parameters:
    ///   - path: `-` is standard output.
    ///   - replaces: whether a file that is not empty may be overwritten.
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
            // Keep a symbolic link, and replace its target.
            let path = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
            // Keep the permissions, so that whoever could not read the old file can't read the new one.
            let permissions = FilePermissions(rawValue: isThere ? status.st_mode & 0o777 : 0o666)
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
                // The reader has closed the pipe. This is treated as it is for standard output.
                throw ControlOutput.Ended()
            } catch {
                throw ControlFailure(
                    ControlFailure.incomplete, "can't write all of \(name): \(error)", code: .fileError)
            }
        }
    }

    /// Gives the file its name, durably.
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
            // Some file systems can't sync a directory; the file is whole all the same.
            let directory = URL(fileURLWithPath: path).deletingLastPathComponent().path
            if let directory = try? FileDescriptor.open(FilePath(directory), .readOnly, options: .closeOnExec) {
                _ = DurableSync.all(directory.rawValue)
                try? directory.close()
            }
        }
    }

    /// Removes what was written, after an error.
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
