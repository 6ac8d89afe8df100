#if canImport(Darwin)
    import Darwin
    import MachO
#endif

/// Locates the executable of the current process.
package enum RunningProgram {
    /// The path of the executable; empty if the operating system does not provide it. On Linux, the path refers to the
    /// running executable even if the file was replaced after startup. On macOS it does not, so read the file early.
    package static var path: String {
        #if canImport(Darwin)
            var size = UInt32(PATH_MAX)
            var bytes = [CChar](repeating: 0, count: Int(size))
            guard _NSGetExecutablePath(&bytes, &size) == 0 else { return "" }
            return String(decoding: bytes.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
        #else
            return "/proc/self/exe"
        #endif
    }
}
