import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// File descriptors that are reserved for the storage layer.
///
/// Network connections can use up all other descriptors. Without a reserve, the node would then be unable to open its
/// next write-ahead log file or segment, and would exit as if its disk had failed. After a restart, the node would exit
/// again as soon as the clients reconnected.
final class SpareDescriptors: Sendable {
    /// The maximum size of the reserve. The storage layer usually needs fewer descriptors than this for its cached
    /// segments and the files of a few background jobs.
    private static let countMax = 96

    private let count: Int
    private let reserve = Mutex<[Int32]>([])

    /// Reserves up to `countMax` descriptors, but at most an eighth of the process's limit of open files.
    init() {
        count = min(Self.countMax, sysconf(Int32(_SC_OPEN_MAX)) / 8)
        refill()
    }

    /// Reopens descriptors until the reserve is full again. Call this method after closing a file.
    func refill() {
        reserve.withLock { reserve in
            while reserve.count < count {
                let descriptor = open("/dev/null", O_RDONLY | O_CLOEXEC)
                guard descriptor >= 0 else { return }
                reserve.append(descriptor)
            }
        }
    }

    /// Closes one reserved descriptor, so that the caller can open a file. Returns `false` if the reserve is empty.
    func release() -> Bool {
        guard let descriptor = reserve.withLock({ $0.popLast() }) else { return false }
        close(descriptor)
        return true
    }
}
