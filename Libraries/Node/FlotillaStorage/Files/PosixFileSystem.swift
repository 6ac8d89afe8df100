import CFlotilla
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A `FileSystem` that makes POSIX system calls. Each operation runs on the thread that submits it, and is complete
/// when `submit` returns. This file and `DurableSync` contain the system calls for all `FileOperation`s.
package final class PosixFileSystem: FileSystem {
    /// Whether this process has used a file system that does not support directory syncs.
    package static let skipsDirectorySyncs = Atomic(false)
    /// The file descriptors that this process keeps in reserve, for use when it reaches its limit of open files.
    private static let spareDescriptors = SpareDescriptors()

    private let handler: FileCompletionHandler
    private let zeroFillPace: ZeroFillPace
    /// The paths of open files, for error messages.
    private let paths = Mutex<[Int32: String]>([:])
    /// The open files whose long writes bypass the page cache.
    private let uncached = Mutex<Set<OpenFile>>([])

    /// Creates a file system that passes its completions to `handler`.
    package convenience init(handler: @escaping FileCompletionHandler) {
        self.init(zeroFillPace: ZeroFillPace(), handler: handler)
    }

    init(zeroFillPace: ZeroFillPace, handler: @escaping FileCompletionHandler) {
        self.zeroFillPace = zeroFillPace
        self.handler = handler
        // Reserve the descriptors now. Swift initializes a static property at its first use, and by then the process
        // may have run out of descriptors.
        _ = Self.spareDescriptors
    }

    /// Runs an operation, and passes its completion to the handler before this returns.
    package func submit(_ operation: FileOperation, token: UInt64) {
        let start = flotilla_monotonic_nanoseconds()
        let result: Result<FileValue, FileSystemError>
        do {
            result = .success(try execute(operation))
        } catch {
            result = .failure(
                FileSystemError(
                    operation: operation.name, path: error.path ?? path(of: operation), errno: error.number))
        }
        let elapsed = flotilla_monotonic_nanoseconds() &- start
        handler(FileCompletion(token: token, result: result, nanoseconds: elapsed))
    }

    private func execute(_ operation: FileOperation) throws(SystemError) -> FileValue {
        switch operation {
        case .open(let path, let options): return .file(try open(path, options))
        case .close(let file): try close(file)
        case .read(let file, let offset, let count, let memory):
            return .count(try read(file, at: offset, count: count, into: memory))
        case .write(let file, let offset, let count, let memory):
            let done = try writeUncached(file, at: offset, count: count, from: memory)
            try write(file, at: offset, count: count, from: memory, after: done)
        case .zeroFill(let file, let count): try zeroFill(file, count: count)
        case .writeOut(let file, let offset, let count): try writeOut(file, at: offset, count: count)
        case .syncData(let file): try call { Int(DurableSync.data(file.rawValue)) }
        case .syncAll(let file): try call { Int(DurableSync.all(file.rawValue)) }
        case .syncDirectory(let path): try syncDirectory(path)
        case .rename(let old, let new): try call { Int(systemRename(old, new)) }
        case .remove(let path): try call { Int(unlink(path)) }
        case .list(let path): return .names(try names(in: path))
        case .makeDirectory(let path): try call { Int(mkdir(path, PrivateFiles.directoryMode)) }
        case .removeDirectory(let path): try call { Int(rmdir(path)) }
        case .size(let path): return .size(try size(of: path))
        case .room(let path): return try room(of: path)
        case .lock(let file): try call { Int(flock(file.rawValue, LOCK_EX | LOCK_NB)) }
        }
        return .done
    }

    private func path(of operation: FileOperation) -> String {
        switch operation {
        case .open(let path, _), .syncDirectory(let path), .rename(let path, _), .remove(let path), .list(let path),
            .makeDirectory(let path), .removeDirectory(let path), .size(let path), .room(let path):
            path
        case .close(let file), .read(let file, _, _, _), .write(let file, _, _, _), .zeroFill(let file, _),
            .writeOut(let file, _, _), .syncData(let file), .syncAll(let file), .lock(let file):
            paths.withLock { $0[file.rawValue] } ?? "a file that is not open"
        }
    }
}

extension PosixFileSystem: CachingFileSystem {
    package func evict(_ file: OpenFile, count: Int) {
        #if !canImport(Darwin)
            // Ignore errors, because the data then only stays in the cache.
            _ = posix_fadvise(file.rawValue, 0, off_t(count), POSIX_FADV_DONTNEED)
        #endif
    }
}

/// The error number of a failed system call.
private struct SystemError: Error {
    let number: Int32
    /// The path of the file, if the file is already closed and its path can no longer be looked up.
    var path: String?
}

/// Runs a system call, and retries it if a signal interrupts it. Throws the error number if the call fails.
@discardableResult
private func call(_ body: () -> Int) throws(SystemError) -> Int {
    while true {
        let result = body()
        if result >= 0 { return result }
        let number = errno
        if number != EINTR { throw SystemError(number: number) }
    }
}

/// Calls the C library's `rename`, which can't be called by that name from inside `PosixFileSystem`.
private func systemRename(_ old: String, _ new: String) -> Int32 { rename(old, new) }

extension PosixFileSystem {
    private func open(_ path: String, _ options: OpenOptions) throws(SystemError) -> OpenFile {
        var flags = O_CLOEXEC | (options.contains(.write) ? O_RDWR : O_RDONLY)
        if options.contains(.create) { flags |= O_CREAT }
        if options.contains(.createNew) { flags |= O_CREAT | O_EXCL }
        if options.contains(.direct) {
            // Fail if the operating system has no direct I/O flag, so that the caller can fall back to buffered I/O.
            guard flotilla_open_flag_direct() != 0 else { throw SystemError(number: EINVAL) }
            flags |= flotilla_open_flag_direct()
        }
        if options.contains(.dataSync) {
            guard flotilla_open_flag_data_sync() != 0 else { throw SystemError(number: EINVAL) }
            flags |= flotilla_open_flag_data_sync()
        }
        let descriptor = try descriptor(of: path, flags)
        if options.contains(.headOnly) {
            do { try call { Int(ftruncate(descriptor, off_t(AlignedMemory.alignment))) } } catch {
                _ = systemClose(descriptor)
                throw error
            }
        }
        paths.withLock { $0[descriptor] = path }
        if options.contains(.uncached), flotilla_open_flag_direct() != 0 {
            uncached.withLock { _ = $0.insert(OpenFile(descriptor)) }
        }
        return OpenFile(descriptor)
    }

    /// Opens a file or directory. If the process has run out of file descriptors, closes a reserved descriptor and
    /// retries.
    private func descriptor(of path: String, _ flags: Int32) throws(SystemError) -> Int32 {
        while true {
            do { return Int32(truncatingIfNeeded: try call { Int(systemOpen(path, flags)) }) } catch {
                // Retry in a loop, because a new network connection may take the freed descriptor before this thread
                // does.
                guard error.number == EMFILE, Self.spareDescriptors.release() else { throw error }
            }
        }
    }

    private func close(_ file: OpenFile) throws(SystemError) {
        // Remove the descriptor from the tables before closing it, because another thread may reuse the descriptor's
        // number immediately afterwards.
        let path = paths.withLock { $0.removeValue(forKey: file.rawValue) }
        uncached.withLock { _ = $0.remove(file) }
        // Unlock explicitly. Closing releases the lock only if no other process has the file open, and a newly forked
        // child process has inherited the descriptor.
        _ = flock(file.rawValue, LOCK_UN)
        // Never retry `close`. After `EINTR`, Linux has closed the descriptor, and another thread may already be using
        // its number.
        let number = systemClose(file.rawValue) < 0 ? errno : 0
        Self.spareDescriptors.refill()
        if number != 0, number != EINTR { throw SystemError(number: number, path: path) }
    }

    private func read(
        _ file: OpenFile, at offset: UInt64, count: Int, into memory: AlignedMemory
    ) throws(SystemError) -> Int {
        precondition(count <= memory.capacity, "a read past its memory")
        var done = 0
        while done < count {
            let position = off_t(offset) + off_t(done)
            let got: Int
            do {
                // Keep reading after a short read. A short read need not mean the end of the file, and the next read
                // may report a bad sector.
                got = try call { pread(file.rawValue, memory.base + done, count - done, position) }
            } catch {
                // With direct I/O, a read at an unaligned offset fails with `EINVAL`. The previous read can stop at
                // such an offset only at the end of the file, so treat the error as the end of the file.
                guard error.number == EINVAL, done % AlignedMemory.alignment != 0 else { throw error }
                break
            }
            if got == 0 { break }
            done += got
        }
        return done
    }

    /// Writes the whole blocks of a long write with direct I/O, if the file was opened with `uncached` and its file
    /// system supports direct I/O.
    ///
    /// - Returns: the number of bytes written. The caller must write the rest.
    private func writeUncached(
        _ file: OpenFile, at offset: UInt64, count: Int, from memory: AlignedMemory
    ) throws(SystemError) -> Int {
        guard count >= AsyncFiles.burstBytes / 4, offset % UInt64(AlignedMemory.alignment) == 0,
            uncached.withLock({ $0.contains(file) })
        else { return 0 }
        let whole = count - count % AlignedMemory.alignment
        do {
            try call { Int(fcntl(file.rawValue, F_SETFL, flotilla_open_flag_direct())) }
            try write(file, at: offset, count: whole, from: memory)
        } catch {
            guard error.number == EINVAL else { throw error }
            uncached.withLock { _ = $0.remove(file) }
            try call { Int(fcntl(file.rawValue, F_SETFL, 0)) }
            return 0
        }
        try call { Int(fcntl(file.rawValue, F_SETFL, 0)) }
        return whole
    }

    /// - Parameter skipped: the number of leading bytes that have already been written.
    private func write(
        _ file: OpenFile, at offset: UInt64, count: Int, from memory: AlignedMemory, after skipped: Int = 0
    ) throws(SystemError) {
        precondition(count <= memory.capacity, "a write past its memory")
        var done = skipped
        while done < count {
            let position = off_t(offset) + off_t(done)
            let written = try call { pwrite(file.rawValue, memory.base + done, count - done, position) }
            if written == 0 { throw SystemError(number: EIO) }
            done += written
        }
    }

    private func zeroFill(_ file: OpenFile, count: UInt64) throws(SystemError) {
        #if !canImport(Darwin)
            // Preallocate the space, which fails immediately if the disk is full and lets the file system choose one
            // long extent.
            let refused = posix_fallocate(file.rawValue, 0, off_t(count))
            // Continue if preallocation is unsupported or, as happens on some file systems, interrupted by a signal.
            // The writes below don't depend on preallocation.
            if ![0, EOPNOTSUPP, EINVAL, EINTR].contains(refused) { throw SystemError(number: refused) }
        #endif
        let zeros = AlignedMemory(capacity: ZeroFillPace.urgentBytes)
        var done: UInt64 = 0
        while done < count {
            let part = Int(min(UInt64(zeroFillPace.nextWriteBytes), count - done))
            let began = flotilla_monotonic_nanoseconds()
            try write(file, at: done, count: part, from: zeros)
            // In the buffered write modes, the final sync would otherwise write all the zeros in one long burst.
            try writeOut(file, at: done, count: part)
            zeroFillPace.noteWrite()
            done += UInt64(part)
            let pause = zeroFillPace.pause(after: flotilla_monotonic_nanoseconds() &- began)
            // A signal ends the pause early, which is harmless.
            if pause > 0 { _ = usleep(useconds_t(pause / 1_000)) }
        }
    }

    private func writeOut(_ file: OpenFile, at offset: UInt64, count: Int) throws(SystemError) {
        // Skip files that are written with direct I/O, because at most a partial block is in the page cache.
        if uncached.withLock({ $0.contains(file) }) { return }
        do {
            try call { Int(flotilla_write_out(file.rawValue, Int64(offset), Int64(count))) }
        } catch {
            // Ignore the error if the operating system lacks this call. The system then writes the data in its own
            // time, and the sync that follows waits for the data.
            guard error.number == ENOSYS else { throw error }
        }
    }

    private func syncDirectory(_ path: String) throws(SystemError) {
        let descriptor = try descriptor(of: path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer {
            _ = systemClose(descriptor)
            Self.spareDescriptors.refill()
        }
        do { try call { Int(DurableSync.all(descriptor)) } } catch {
            // Ignore "not supported" errors. Some network and user-space file systems make directory entries durable
            // themselves and don't support syncing a directory.
            guard [EINVAL, ENOTSUP, EOPNOTSUPP].contains(error.number) else { throw error }
            Self.skipsDirectorySyncs.store(true, ordering: .relaxed)
        }
    }

    private func names(in path: String) throws(SystemError) -> [String] {
        let descriptor = try descriptor(of: path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard let directory = fdopendir(descriptor) else {
            let number = errno
            _ = systemClose(descriptor)
            throw SystemError(number: number)
        }
        defer {
            closedir(directory)
            Self.spareDescriptors.refill()
        }
        var names: [String] = []
        errno = 0
        while let entry = readdir(directory) {
            let name = Self.name(of: entry)
            if name != ".", name != ".." { names.append(name) }
            errno = 0
        }
        guard errno == 0 else { throw SystemError(number: errno) }
        return names.sorted()
    }

    /// Returns the name of a directory entry, without copying `d_name`. An entry ends after its name, so copying all
    /// 256 bytes of `d_name` could read past the end of the directory's buffer.
    package static func name(of entry: UnsafeMutablePointer<dirent>) -> String {
        withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
            String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
        }
    }

    private func room(of path: String) throws(SystemError) -> FileValue {
        var information = statvfs()
        try call { Int(statvfs(path, &information)) }
        return Self.space(in: information)
    }

    package static func space(in information: statvfs) -> FileValue {
        let (blocks, block) = (UInt64(information.f_blocks), UInt64(information.f_frsize))
        var freeBlocks = UInt64(information.f_bavail)
        // Many small files can use up the inodes before the blocks. File systems that don't count inodes report zero.
        if information.f_files > 0 {
            let usable = Double(blocks) * Double(information.f_favail) / Double(information.f_files)
            if usable < Double(freeBlocks) { freeBlocks = UInt64(usable) }
        }
        return .room(free: freeBlocks &* block, of: blocks &* block)
    }

    private func size(of path: String) throws(SystemError) -> UInt64 {
        var information = stat()
        try call { Int(stat(path, &information)) }
        return UInt64(information.st_size)
    }
}

/// Calls the C library's `open`, which is shadowed by a method inside `PosixFileSystem`.
private func systemOpen(_ path: String, _ flags: Int32) -> Int32 { open(path, flags, PrivateFiles.fileMode) }

/// Calls the C library's `close`, which is shadowed by a method inside `PosixFileSystem`.
private func systemClose(_ descriptor: Int32) -> Int32 { close(descriptor) }
