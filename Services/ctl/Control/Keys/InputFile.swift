import FlotillaCommandLine
import FlotillaWire
import Foundation
import NIOPosix
import SystemPackage

import struct NIOCore.ByteBuffer

/// The contents of a file or of standard input, which can be read repeatedly.
///
/// Input that can be read only once, such as a pipe, is buffered in memory or, if it is large, in an unnamed temporary
/// file.
final class InputFile: Sendable {
    private static let pieceBytes = 1 << 20
    private static let memoryBytes = 16 << 20

    /// The input's name in messages.
    let name: String
    let byteCount: Int
    private let memory: [UInt8]
    private let file: FileDescriptor?
    /// The file offset at which the input starts. It can be nonzero for standard input, of which another process may
    /// have read the beginning.
    private let start: Int64

    private init(_ name: String, memory: [UInt8]) {
        self.name = name
        self.memory = memory
        byteCount = memory.count
        (file, start) = (nil, 0)
    }

    private init(_ name: String, _ file: FileDescriptor, from start: Int64, byteCount: Int) {
        self.name = name
        memory = []
        self.file = file
        self.start = start
        self.byteCount = byteCount
    }

    deinit { try? file?.close() }

    /// Opens a file. Input that is not a regular file is read to its end and buffered.
    ///
    /// - Parameter path: the file's path, or `-` for standard input.
    static func open(_ path: String, _ context: ControlContext) async throws -> InputFile {
        try await NIOThreadPool.singleton.runIfActive {
            let source = try openSource(path, context)
            if let (start, count) = regularPart(of: source) {
                return InputFile(name(path), source, from: start, byteCount: count)
            }
            defer { try? source.close() }
            return try keep(source, name(path))
        }
    }

    /// Returns the value that an argument stands for: standard input for `-`, and otherwise the argument's own text.
    static func value(_ argument: String, _ context: ControlContext) async throws -> ByteBuffer {
        argument == "-" ? try await value(in: argument, context) : ByteBuffer(string: argument)
    }

    /// Returns the contents of a file. Throws if the file is larger than any command.
    static func value(in path: String, _ context: ControlContext) async throws -> ByteBuffer {
        let limit = Limits.commandBytesMax
        return try await NIOThreadPool.singleton.runIfActive {
            let source = try openSource(path, context)
            defer { try? source.close() }
            var bytes: [UInt8] = []
            while bytes.count <= limit {
                let piece = try next(of: source, name(path))
                if piece.isEmpty { return ByteBuffer(bytes: bytes) }
                bytes += piece
            }
            throw ControlFailure(
                ControlFailure.usage, "\(name(path)) has more than \(limit) bytes, the maximum size of a value")
        }
    }

    /// Returns the file's name for messages.
    static func name(_ path: String) -> String { path == "-" ? "standard input" : path }

    /// Opens a file, or duplicates the descriptor of standard input.
    static func openSource(_ path: String, _ context: ControlContext) throws -> FileDescriptor {
        do {
            if path == "-" { return try FileDescriptor(rawValue: context.standardInput).duplicate() }
            return try FileDescriptor.open(FilePath(path), .readOnly, options: .closeOnExec)
        } catch {
            throw ControlFailure(ControlFailure.usage, "can't read \(name(path)): \(error)")
        }
    }

    /// Returns the unread range of a regular file; `nil` for other input. A file that seems empty also gives `nil`,
    /// since some systems report a size of 0 for files that have content.
    static func regularPart(of source: FileDescriptor) -> (start: Int64, count: Int)? {
        var status = stat()
        guard fstat(source.rawValue, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            let start = try? source.seek(offset: 0, from: .current), Int64(status.st_size) > start
        else { return nil }
        return (start, Int(Int64(status.st_size) - start))
    }

    private static func keep(_ source: FileDescriptor, _ name: String) throws -> InputFile {
        var memory: [UInt8] = []
        while memory.count < memoryBytes {
            let piece = try next(of: source, name)
            if piece.isEmpty { return InputFile(name, memory: memory) }
            memory += piece
        }
        let directory = FileManager.default.temporaryDirectory.path
        let file = FileDescriptor(rawValue: try UnnamedFile.open(in: directory))
        do {
            var byteCount = 0
            var piece = memory
            repeat {
                do { byteCount += try file.writeAll(piece) } catch {
                    throw ControlFailure(
                        ControlFailure.refused, "can't buffer \(name) in \(directory): \(error)", code: .fileError)
                }
                piece = try next(of: source, name)
            } while !piece.isEmpty
            return InputFile(name, file, from: 0, byteCount: byteCount)
        } catch {
            try? file.close()
            throw error
        }
    }

    /// Waits for the next bytes and returns them. The result is empty at the end of the input.
    static func next(of source: FileDescriptor, _ name: String) throws -> [UInt8] {
        while true {
            do {
                return try [UInt8](unsafeUninitializedCapacity: pieceBytes) { buffer, count in
                    count = try source.read(into: UnsafeMutableRawBufferPointer(buffer))
                }
            } catch Errno.resourceTemporarilyUnavailable {
                // Wait until the descriptor is readable, because another process has made the terminal or pipe
                // non-blocking.
                var place = pollfd(fd: source.rawValue, events: Int16(POLLIN), revents: 0)
                _ = poll(&place, 1, -1)
            } catch {
                throw ControlFailure(ControlFailure.usage, "can't read \(name): \(error)")
            }
        }
    }

    /// Passes the whole input to `body` in chunks, starting from the beginning.
    ///
    /// - Parameter body: receives a chunk, and whether it is the last. It is called at least once, even for empty
    ///   input.
    func forEachPiece(_ body: (_ piece: [UInt8], _ isLast: Bool) async throws -> Void) async throws {
        var offset = 0
        repeat {
            let piece = try await NIOThreadPool.singleton.runIfActive { [offset] in try self.piece(at: offset) }
            offset += piece.count
            try await body(piece, offset == byteCount)
        } while offset < byteCount
    }

    private func piece(at offset: Int) throws -> [UInt8] {
        let wanted = min(Self.pieceBytes, byteCount - offset)
        guard let file else { return Array(memory[offset..<offset + wanted]) }
        let piece: [UInt8]
        do {
            piece = try [UInt8](unsafeUninitializedCapacity: wanted) { buffer, count in
                count = try file.read(
                    fromAbsoluteOffset: start + Int64(offset), into: UnsafeMutableRawBufferPointer(buffer))
            }
        } catch {
            throw ControlFailure(ControlFailure.usage, "can't read \(name): \(error)")
        }
        guard !piece.isEmpty else {
            throw ControlFailure(ControlFailure.usage, "\(name) became shorter while it was read")
        }
        return piece
    }
}
