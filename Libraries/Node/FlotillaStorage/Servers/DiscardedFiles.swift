import FlotillaWire
import NIOCore

/// The data of deleted servers, which a node keeps for some days. Each has a directory below that of the day:
/// `discarded/2026-12-23/SERVER`.
///
/// The node keeps the data only while the disk has enough free space. It is not synced, so a power failure soon after a
/// deletion may destroy it.
package struct DiscardedFiles: Sendable {
    static let directoryName = "discarded"

    /// The directory that contains those of the days.
    package let path: String
    private let files: AsyncFiles

    /// The discarded servers in a node's data directory.
    package init(of dataDirectory: String, files: AsyncFiles) {
        path = "\(dataDirectory)/\(Self.directoryName)"
        self.files = files
    }

    /// What happened to the data of a deleted server.
    package enum Fate: Sendable, Equatable {
        case kept(at: String)
        case gone(reason: String)
    }

    /// A deleted server whose data is still there.
    package struct Item: Sendable {
        /// The server's directory.
        package var path: String
        /// The creation of the server.
        package var creation: ServerCreation
        /// The last entry of its log, if known.
        package var last: (index: LogIndex, term: Term)?
        /// When the server was deleted, in nanoseconds since 1970.
        package var time: UInt64
    }

    /// Keeps the data of a server: moves its files out of its directory, and writes those for the rest.
    ///
    /// It keeps everything or nothing. Files may stay behind in the server's directory.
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
            // Written last: it shows that the directory is complete.
            try await files.write([DiscardHead(order).encoded], to: "\(place)/\(DiscardHead.name)")
        } catch {
            // Report the first error.
            _ = try? await remove(place)
            throw error
        }
        return place
    }

    private func moveFiles(from directory: String, to place: String) async throws(FileSystemError) {
        let names: [String]
        do throws(FileSystemError) { names = try await files.list(directory) } catch {
            // The server never had files.
            guard error.isNotFound else { throw error }
            return
        }
        // The job that writes an unfinished file still expects it here.
        for name in names where !name.hasSuffix(".tmp") {
            try await files.perform(.rename(from: "\(directory)/\(name)", to: "\(place)/\(name)"))
        }
    }

    /// All discarded servers, the oldest day first.
    ///
    /// - Parameter report: called with each directory that can't be read.
    package func all(_ report: (StorageError) -> Void) async throws(StorageError) -> [Item] {
        var found: [Item] = []
        for day in try await names(in: path) {
            let servers: [String]
            do throws(StorageError) { servers = try await names(in: "\(path)/\(day)") } catch {
                // It may be a file that somebody has put there.
                report(error)
                continue
            }
            for server in servers {
                let place = "\(path)/\(day)/\(server)"
                do throws(StorageError) {
                    // Without this file, the directory is not complete yet.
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

    /// Deletes servers that were kept for long enough, and the oldest days while less than a fifth of the disk is free.
    /// A server that is being restored stays.
    ///
    /// - Parameters:
    ///   - now: the time in nanoseconds since 1970.
    ///   - days: how long servers are kept; 0 deletes all.
    func tidy(now: UInt64, days: Int) async throws(FileSystemError) {
        let all: [String]
        do throws(FileSystemError) { all = try await files.list(path) } catch {
            guard error.isNotFound else { throw error }
            return
        }
        let (age, isLonger) = UInt64(clamping: days).multipliedReportingOverflow(by: Self.dayNanoseconds)
        let first = Self.day(of: isLonger ? 0 : now - min(now, age))
        var failure: FileSystemError?
        // Leave files alone that are not from the node.
        for day in all where day.count == 10 && day.allSatisfy({ $0.isNumber || $0 == "-" }) {
            if days > 0, day >= first, try await hasCapacity() { break }
            // What can't be deleted does not keep the rest.
            do throws(FileSystemError) { try await clear("\(path)/\(day)") } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    /// Deletes the servers of a day that nobody restores, and the day's directory if nothing is left in it.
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
            // Without this file, the directory is not complete, so nobody can use it.
            if error.isNotFound { return false }
            guard error.isLocked else { throw error }
            return true
        }
    }

    private func remove(_ place: String) async throws(FileSystemError) {
        for name in try await files.list(place) { try await files.removeIfThere("\(place)/\(name)") }
        try await files.perform(.removeDirectory(path: place))
    }

    private func hasCapacity() async throws(FileSystemError) -> Bool {
        guard case .room(let free, let total) = try await files.perform(.room(path: parent)) else {
            preconditionFailure("a look at the room that gives none")
        }
        return free >= total / 5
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
        // Counted from 1 March of year 0, so that the leap day comes last in a year (Hinnant, "days to civil").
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
