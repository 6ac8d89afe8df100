import FlotillaWire
import NIOCore

/// Manages the data of deleted members, which a node keeps for a few days. Each member's directory is inside a
/// directory for the day of the deletion: `discarded/2026-12-23/SERVER`.
///
/// The node keeps the data only while the disk has enough free space. The data is not synced, so a power failure soon
/// after a deletion may destroy it.
package struct DiscardedFiles: Sendable {
    static let directoryName = "discarded"

    /// The path of the `discarded` directory, which has one subdirectory per day.
    package let path: String
    let files: AsyncFiles

    /// Creates an accessor for the deleted members' data in a node's data directory.
    package init(of dataDirectory: String, files: AsyncFiles) {
        path = "\(dataDirectory)/\(Self.directoryName)"
        self.files = files
    }

    /// What happened to the data of a deleted member.
    package enum Fate: Sendable, Equatable {
        case kept(at: String)
        case gone(reason: String)
    }

    /// A deleted member whose data the node still keeps.
    package struct Item: Sendable {
        /// The member's directory.
        package var path: String
        /// The parameters with which the member was created.
        package var creation: ServerCreation
        /// The last entry of the member's Raft log, if known.
        package var last: (index: LogIndex, term: Term)?
        /// When the member was deleted, in nanoseconds since 1970.
        package var time: UInt64
    }

    /// Preserves a deleted member's data: moves the member's files out of `directory`, and writes the in-memory state
    /// from `order` to new files.
    ///
    /// Either all of the data is kept or none of it. Some files may remain in the member's original directory.
    func keep(_ order: DiscardOrder, from directory: String) async -> Fate {
        do throws(FileSystemError) {
            guard try await hasCapacity() else { return .gone(reason: "less than a fifth of the disk is free") }
            return .kept(at: try await move(order, from: directory))
        } catch { return .gone(reason: error.description) }
    }

    private func move(_ order: DiscardOrder, from directory: String) async throws(FileSystemError) -> String {
        let day = "\(path)/\(Self.day(of: order.time))"
        let place = "\(day)/\(order.creation.uid)"
        for directory in [path, day, place] { try await makeIfMissing(directory) }
        do throws(FileSystemError) {
            try await files.write(order.entries.map(\.bytes), to: "\(place)/\(DiscardedServer.entriesName)")
            try await moveFiles(from: directory, to: place)
            // Write the file `server`, which describes the deleted member, last, because its presence marks the
            // directory as complete.
            try await files.write([DiscardHead(order).encoded], to: "\(place)/\(DiscardHead.name)")
        } catch {
            // Ignore errors during the cleanup, so that the original error is thrown.
            _ = try? await remove(place)
            throw error
        }
        return place
    }

    private func moveFiles(from directory: String, to place: String) async throws(FileSystemError) {
        let names: [String]
        do throws(FileSystemError) { names = try await files.list(directory) } catch {
            // A missing directory means that the member never wrote any files, so there is nothing to move.
            guard error.isNotFound else { throw error }
            return
        }
        // Don't move temporary files, because a running job may still expect them at their original path.
        for name in names where !name.hasSuffix(".tmp") {
            try await files.perform(.rename(from: "\(directory)/\(name)", to: "\(place)/\(name)"))
        }
    }

    /// Returns all deleted members whose data is kept, ordered by the day of deletion.
    ///
    /// - Parameter report: called with the error for each directory that can't be read.
    package func all(_ report: (StorageError) -> Void) async throws(StorageError) -> [Item] {
        var found: [Item] = []
        for day in try await names(in: path) {
            let servers: [String]
            do throws(StorageError) { servers = try await names(in: "\(path)/\(day)") } catch {
                // Report the error and continue with the next day's directory. The name that could not be listed may be
                // a regular file that a user has put into `discarded`.
                report(error)
                continue
            }
            for server in servers {
                let place = "\(path)/\(day)/\(server)"
                do throws(StorageError) {
                    // Skip a directory without the file `server`, which is written last. Such a directory is
                    // incomplete.
                    guard try await names(in: place).contains(DiscardHead.name) else { continue }
                    let head = try await DiscardHead(in: place, files: files)
                    found.append(Item(path: place, creation: head.creation, last: head.last, time: head.time))
                } catch { report(error) }
            }
        }
        return found
    }

    private func names(in directory: String) async throws(StorageError) -> [String] {
        do throws(FileSystemError) { return try await files.list(directory) } catch {
            guard error.isNotFound else { throw StorageError(error) }
            return []
        }
    }

    /// Deletes the data of members whose retention period has expired. While less than a fifth of the disk or less
    /// than `freeBytes` is free, also deletes newer data, oldest day first. Data that is being restored is kept.
    ///
    /// - Parameters:
    ///   - now: the time in nanoseconds since 1970.
    ///   - days: the retention period in days; 0 deletes all data.
    func tidy(now: UInt64, days: Int, freeBytes: Int) async throws(FileSystemError) {
        let all: [String]
        do throws(FileSystemError) { all = try await files.list(path) } catch {
            guard error.isNotFound else { throw error }
            return
        }
        let (age, isLonger) = UInt64(clamping: days).multipliedReportingOverflow(by: Self.dayNanoseconds)
        let first = Self.day(of: isLonger ? 0 : now - min(now, age))
        var failure: FileSystemError?
        // Skip names that don't look like a date, because the node did not create them.
        for day in all where day.count == 10 && day.allSatisfy({ $0.isNumber || $0 == "-" }) {
            if days > 0, day >= first, try await hasCapacity(freeBytes) { break }
            // If one day's data can't be deleted, continue with the other days, and throw the first error afterwards.
            do throws(FileSystemError) { try await clear("\(path)/\(day)") } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    /// Deletes the members' data in one day's directory, except data that is being restored. Then deletes the day's
    /// directory if it is empty.
    private func clear(_ day: String) async throws(FileSystemError) {
        var failure: FileSystemError?
        var isEmpty = true
        for name in try await files.list(day) {
            do throws(FileSystemError) {
                guard ServerUID(name) != nil, try await !isInUse("\(day)/\(name)") else {
                    isEmpty = false
                    continue
                }
                try await remove("\(day)/\(name)")
            } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
        if isEmpty { try await files.perform(.removeDirectory(path: day)) }
    }

    private func isInUse(_ place: String) async throws(FileSystemError) -> Bool {
        do throws(FileSystemError) {
            try await files.with("\(place)/\(DiscardHead.name)") { (file) async throws(FileSystemError) in
                _ = try await files.perform(.lock(file))
            }
            return false
        } catch {
            // A directory without the file `server` is incomplete, so no restore can be using it.
            if error.isNotFound { return false }
            guard error.isLocked else { throw error }
            return true
        }
    }

    private func remove(_ place: String) async throws(FileSystemError) {
        for name in try await files.list(place) { try await files.removeIfThere("\(place)/\(name)") }
        try await files.perform(.removeDirectory(path: place))
    }

    private func hasCapacity(_ freeBytes: Int = 0) async throws(FileSystemError) -> Bool {
        guard case .room(let free, let total) = try await files.perform(.room(path: parent)) else {
            preconditionFailure("a look at the room that gives none")
        }
        return free >= total / 5 && free >= freeBytes
    }

    private var parent: String { String(path.dropLast("/discarded".count)) }

    private func makeIfMissing(_ directory: String) async throws(FileSystemError) {
        do throws(FileSystemError) { try await files.perform(.makeDirectory(path: directory)) } catch {
            guard error.isAlreadyThere else { throw error }
        }
    }

    private static let dayNanoseconds: UInt64 = 86_400 * 1_000_000_000

    /// The date of a time, in UTC, such as 2026-12-23.
    static func day(of time: UInt64) -> String {
        // Use Howard Hinnant's `civil_from_days` algorithm, which counts from 1 March of year 0 so that a leap day is
        // the last day of a year.
        let days = Int(time / dayNanoseconds) + 719_468
        let era = days / 146_097
        let dayOfEra = days % 146_097
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let month = (5 * dayOfYear + 2) / 153
        let day = dayOfYear - (153 * month + 2) / 5 + 1
        let number = month < 10 ? month + 3 : month - 9
        let year = yearOfEra + era * 400 + (number <= 2 ? 1 : 0)
        func twoDigits(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
        return "\(year)-\(twoDigits(number))-\(twoDigits(day))"
    }
}
