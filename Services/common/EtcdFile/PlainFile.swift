import Foundation
import NIOCore
import Synchronization

/// A problem with a snapshot file of etcd.
package struct EtcdFileError: Error, CustomStringConvertible {
    /// The error number of a failed system call, or `nil` if the file's contents are invalid.
    package var errorNumber: Int32?
    package let description: String

    init(_ description: String) { self.description = description }

    init(errno number: Int32, _ operation: String) {
        errorNumber = number
        description = "\(operation): \(String(cString: strerror(number)))"
    }
}

/// Bytes that can be read in any order.
package protocol ByteSource: Sendable {
    var byteCount: Int { get }
    /// Returns exactly `count` bytes, which must lie within `byteCount`.
    func read(at offset: Int, count: Int) throws(EtcdFileError) -> ByteBuffer
}

/// An open file. All methods block.
package final class PlainFile: ByteSource {
    private let descriptor: Int32
    private let name: String
    private let length: Atomic<Int>

    /// Takes ownership of an empty file.
    ///
    /// - Parameter name: Describes the file in error messages.
    package init(empty descriptor: Int32, name: String) {
        (self.descriptor, self.name) = (descriptor, name)
        length = Atomic(0)
    }

    package init(reading path: String) throws(EtcdFileError) {
        // Without `O_NONBLOCK`, opening a named pipe would wait for a writer.
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { throw EtcdFileError(errno: errno, "can't open the file") }
        var status = stat()
        guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            close(descriptor)
            throw EtcdFileError("it is not a regular file")
        }
        (self.descriptor, name) = (descriptor, "the file")
        length = Atomic(Int(status.st_size))
    }

    deinit { close(descriptor) }

    package var byteCount: Int { length.load(ordering: .relaxed) }

    /// Writes at the end of the file. Must not be called concurrently.
    package func append(_ bytes: ByteBuffer) throws(EtcdFileError) {
        var rest = bytes
        while rest.readableBytes > 0 {
            let count = rest.withUnsafeReadableBytes { pwrite(descriptor, $0.baseAddress, $0.count, off_t(byteCount)) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw EtcdFileError(errno: errno, "can't write \(name)") }
            rest.moveReaderIndex(forwardBy: count)
            length.add(count, ordering: .relaxed)
        }
    }

    package func read(at offset: Int, count: Int) throws(EtcdFileError) -> ByteBuffer {
        var bytes = ByteBufferAllocator().buffer(capacity: count)
        while bytes.readableBytes < count {
            let (done, left) = (bytes.readableBytes, count - bytes.readableBytes)
            var result = 0
            bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: left) { free in
                result = pread(descriptor, free.baseAddress, left, off_t(offset + done))
                return max(0, result)
            }
            if result < 0, errno != EINTR { throw EtcdFileError(errno: errno, "can't read \(name)") }
            if result == 0 { throw EtcdFileError("\(name) was truncated while it was being read") }
        }
        return bytes
    }
}
