import FlotillaStorage
import Synchronization

/// The final check with `Doctor`, the offline checker of data directories. `Doctor` must find no problem on an intact
/// disk, and must detect corruption that is then injected.
extension World {
    /// Stops all nodes, and runs the offline checker `Doctor` on their disks.
    ///
    /// - Returns: Whether `Doctor` finished in time.
    func examineDisks() -> Bool {
        guard plan.options.hasDoctor, machines == nil else { return true }
        note("a doctor looks at all disks")
        let states = stateOfClusters
        for computer in computers { computer.retire("a doctor comes") }
        var random = Randomness.of("harm", seed: plan.seed)
        return computers.allSatisfy { computer in
            report.examinations += 1
            guard let visit = visit(computer) else { return false }
            guard !computer.isCorrupted, !computer.disk.counts.hasHarmedFiles else { return true }
            switch visit {
            case .failure(let error): fail(.durability, "the disk of \(computer.name) can't be looked at: \(error)")
            case .success(let findings):
                guard let problem = findings.first(where: { $0.severity == .problem }) else {
                    return findsHarm(on: computer, beside: findings, &random)
                }
                fail(.durability, "the disk of \(computer.name), which nobody has damaged, has a \(problem): \(states)")
            }
            return true
        }
    }

    /// Corrupts a disk, and checks that `Doctor` detects the corruption.
    ///
    /// - Parameter known: The findings before the corruption.
    /// - Returns: Whether `Doctor` finished in time.
    private func findsHarm(on computer: Computer, beside known: [Finding], _ random: inout Randomness) -> Bool {
        guard let harm = computer.disk.harmAnything(using: &random) else { return true }
        guard let visit = visit(computer) else { return false }
        guard case .success(let findings) = visit else { return true }
        for finding in findings.prefix(3) { note("\(computer.name), where \(harm): \(finding)") }
        // Accept undetected corruption in a file that the next startup would remove, because `Doctor` does not read
        // such files.
        let isUnneeded = known.contains { $0.willBeRemoved && harm.contains($0.file) }
        if findings == known, !isUnneeded {
            fail(.durability, "a doctor finds nothing wrong on the disk of \(computer.name), where \(harm)")
        }
        return true
    }

    /// Runs the offline checker `Doctor` on a host's disk and returns its findings, or `nil` if it does not finish in
    /// time.
    func visit(_ computer: Computer) -> Result<[Finding], StorageError>? {
        runTool(on: computer) { (files) async throws(StorageError) in
            let findings = Mutex<[Finding]>([])
            _ = try await Doctor(dataDirectory: "/data", files: files).examine { finding in
                findings.withLock { $0.append(finding) }
            }
            return findings.withLock { $0 }
        }
    }
}
