/// A copy of a simulated disk's visible contents, including unsynced data, which can be restored later.
package struct DiskCopy {
    /// The path and contents of each file and directory, sorted by path. `bytes` is `nil` for a directory.
    fileprivate var contents: [(path: String, bytes: [UInt8]?)]
}

extension SimulatedDisk {
    /// Copies the whole disk, as an operator does while no process uses it.
    package func copy() -> DiskCopy {
        DiskCopy(
            contents: names.all.map { path, entry in
                if case .file(let file) = entry { (path, file.cached) } else { (path, nil) }
            })
    }

    /// Terminates all processes that use the disk, and durably replaces the disk's contents with `copy`.
    package func restore(_ copy: DiskCopy) {
        endProcesses()
        names = DiskNames(
            copy.contents.map { path, bytes in
                guard let bytes else { return (path, .directory) }
                let file = makeFile()
                bytes.withUnsafeBytes { file.put($0, at: 0) }
                file.makeDurable(0..<bytes.count)
                return (path, .file(file))
            })
    }
}
