import CFlotilla
import FlotillaWire

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// The memory use of the process and the free space on the node's disks, as reported by the operating system. A value
/// that the system does not report is `nil`.
struct ResourceUse: Sendable {
    struct Disk: Sendable {
        var bytes: UInt64
        var freeBytes: UInt64

        /// The values in the form that `SystemReading` takes.
        var reading: (bytes: Int, freeBytes: Int) { (Int(clamping: bytes), Int(clamping: freeBytes)) }
    }

    var residentBytes: UInt64?
    /// The memory limit of the process's control group (container or service), or the host's physical memory if that is
    /// lower.
    var memoryLimitBytes: UInt64?
    var dataDisk: Disk?
    var logDisk: Disk?

    /// Queries the operating system for the current values. The call may block on a disk.
    static func measure(dataDirectory: String, logDirectory: String) -> ResourceUse {
        let page = UInt64(clamping: sysconf(Int32(_SC_PAGESIZE)))
        let resident = flotilla_resident_bytes()
        let host = UInt64(clamping: sysconf(Int32(_SC_PHYS_PAGES))) &* page
        let limits = [host, limitOfControlGroup(reading: text(of:)) ?? 0].filter { $0 > 0 }
        return ResourceUse(
            residentBytes: resident > 0 ? resident : nil, memoryLimitBytes: limits.min(),
            dataDisk: disk(of: dataDirectory),
            logDisk: disk(of: logDirectory))
    }

    var values: [NamedValue] {
        let all: [(String, UInt64?)] = [
            ("resident_memory_bytes", residentBytes), ("memory_limit_bytes", memoryLimitBytes),
            ("disk_bytes", dataDisk?.bytes), ("disk_free_bytes", dataDisk?.freeBytes),
            ("wal_disk_bytes", logDisk?.bytes), ("wal_disk_free_bytes", logDisk?.freeBytes),
        ]
        return all.compactMap { name, value in value.map { NamedValue(name, $0) } }
    }

    /// Returns the lowest memory limit of the process's control group and its ancestors, with either cgroup v1 or v2. A
    /// container sees its own group as the root.
    static func limitOfControlGroup(reading text: (String) -> String?) -> UInt64? {
        var limits: [UInt64] = []
        for line in text("/proc/self/cgroup")?.split(separator: "\n") ?? [] {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3, fields[1].isEmpty || fields[1].split(separator: ",").contains("memory") else {
                continue
            }
            let (root, file) = fields[1].isEmpty ? ([], "memory.max") : (["memory"], "memory.limit_in_bytes")
            let groups = fields[2].split(separator: "/").map(String.init)
            for depth in 0...groups.count {
                let path = (["/sys/fs/cgroup"] + root + groups.prefix(depth) + [file]).joined(separator: "/")
                if let limit = text(path).flatMap({ UInt64($0.prefix { $0 != "\n" }) }) { limits.append(limit) }
            }
        }
        return limits.min()
    }

    static func disk(of path: String) -> Disk? {
        var status = statvfs()
        guard statvfs(path, &status) == 0, status.f_blocks > 0 else { return nil }
        let block = UInt64(status.f_frsize)
        return Disk(bytes: UInt64(status.f_blocks) &* block, freeBytes: UInt64(status.f_bavail) &* block)
    }

    /// Returns up to the first 4 KiB of a small system file, such as a file in `/proc`, or `nil` if the file is empty
    /// or unreadable.
    private static func text(of path: String) -> String? {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var bytes = [UInt8](repeating: 0, count: 4_096)
        let count = read(file, &bytes, 4_096)
        return count > 0 ? String(decoding: bytes.prefix(count), as: UTF8.self) : nil
    }
}
