import CFlotilla
import FlotillaStorage
import FlotillaWire

/// Creates and removes files of the write-ahead log on a background thread, immediately or after a delay.
final class LogFileJobs {
    private let preparer: WALFilePreparer
    private let remover: WALFileRemover
    private let files: AsyncFiles
    private let inbox: Monitor<WALThread.Inbox>
    private let background: BackgroundThread
    private var delayed: (file: WantedFile, due: UInt64)?
    private var delayedRemoval: (sequences: [UInt64], due: UInt64)?

    init(_ configuration: WALThread.Configuration, inbox: Monitor<WALThread.Inbox>, background: BackgroundThread) {
        preparer = WALFilePreparer(
            settings: configuration.settings, mode: configuration.mode, nodeID: configuration.nodeID)
        remover = WALFileRemover(directory: configuration.settings.directory)
        files = configuration.files
        self.inbox = inbox
        self.background = background
    }

    /// The time until the next delayed job is due; `nil` if there is none.
    var nanosecondsUntilDue: UInt64? {
        guard let due = [delayed?.due, delayedRemoval?.due].compactMap(\.self).min() else { return nil }
        let now = flotilla_monotonic_nanoseconds()
        return due > now ? due - now : 0
    }

    func request(_ file: WantedFile, delayNanoseconds: UInt64) {
        if delayNanoseconds == 0 {
            start(file)
        } else {
            delayed = (file, flotilla_monotonic_nanoseconds() + delayNanoseconds)
        }
    }

    func startIfDue() {
        let now = flotilla_monotonic_nanoseconds()
        if let (file, due) = delayed, due <= now {
            delayed = nil
            start(file)
        }
        if let (sequences, due) = delayedRemoval, due <= now {
            delayedRemoval = nil
            remove(sequences, delayNanoseconds: 0)
        }
    }

    /// Removes files on the background thread.
    func remove(_ sequences: [UInt64], delayNanoseconds: UInt64) {
        guard delayNanoseconds == 0 else {
            delayedRemoval = (sequences, flotilla_monotonic_nanoseconds() + delayNanoseconds)
            return
        }
        Task(executorPreference: background.executor) { [remover, files, inbox] in
            let result: Result<Int, FileSystemError>
            do throws(FileSystemError) {
                try await remover.remove(sequences, files: files)
                result = .success(sequences.count)
            } catch {
                result = .failure(error)
            }
            inbox.withLock { $0.removals.append(result) }
        }
    }

    private func start(_ file: WantedFile) {
        let salt = UInt64.random(in: .min ... .max)
        Task(executorPreference: background.executor) { [preparer, files, inbox] in
            let result: Result<PreparedFile, FileSystemError>
            do throws(FileSystemError) {
                result = .success(try await preparer.prepare(file, salt: salt, files: files))
            } catch {
                result = .failure(error)
            }
            inbox.withLock { $0.preparations.append(result) }
        }
    }
}
