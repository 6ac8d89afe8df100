import CFlotilla

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The file that preserves an `ApplyMarkPage` after the process has terminated. Writes may block on the disk, so they
/// must not run on an event loop.
package final class ApplyMarkFile: Sendable {
    /// The page that the signal handler writes to the file when a state machine crashes the process.
    package let page: ApplyMarkPage
    private let path: String
    private let descriptor: Int32

    /// Opens or creates the file and reads it into `page`, which must be all zeros. The caller must close the file with
    /// `close`.
    init(_ path: String, page: ApplyMarkPage) throws(FileSystemError) {
        self.path = path
        self.page = page
        descriptor = flotilla_open_page(path, page.memory, ApplyMarkPage.byteCount)
        guard descriptor >= 0 else { throw FileSystemError(operation: "open", path: path, errno: errno) }
        // Retain the page, because the signal handler may use it until the file is closed.
        _ = Unmanaged.passRetained(page)
    }

    /// Installs a signal handler that writes the page to the file when a state machine crashes the process. The handler
    /// is shared by all nodes in the process.
    package func writeAtTraps() throws(FileSystemError) {
        guard flotilla_write_pages_at_traps() == 0 else {
            throw FileSystemError(operation: "handle signals for", path: path, errno: errno)
        }
    }

    /// Writes a page to the file.
    package func write(_ page: ApplyMarkPage) throws(FileSystemError) {
        guard flotilla_write_page(descriptor, page.memory, ApplyMarkPage.byteCount) == 0 else {
            throw FileSystemError(operation: "write", path: path, errno: errno)
        }
    }

    /// Closes the file. Call this method once, after the last write.
    package func close() {
        flotilla_close_page(descriptor)
        Unmanaged.passUnretained(page).release()
    }
}
