import Flotilla
import FlotillaCommandLine
import FlotillaText
import Foundation
import NIOPosix
import Synchronization
import SystemPackage

/// Adds the lines of a file to a queue, in order and in batches. However it ends, it says which lines were added.
final class LineEnqueuer: Sendable {
    /// The size at which a batch is full. Delivering any of its lines reads the whole batch from the log.
    private static let batchBytes = 256 << 10

    private let template: Queue.Submission
    private let add: @Sendable ([Queue.Submission]) async throws -> Void
    /// The numbers of the last line that was added, and of the last line that was sent without being rejected.
    private let progress = Mutex((added: 0, sent: 0))

    /// - Parameter template: A message with everything but the body.
    init(template: Queue.Submission, add: @escaping @Sendable ([Queue.Submission]) async throws -> Void) {
        (self.template, self.add) = (template, add)
    }

    /// Describes the lines that are in the queue, or is `nil` if there are certainly none.
    private var outcome: String? { progress.withLock { Self.outcome($0.added, $0.sent) } }

    private static func outcome(_ added: Int, _ sent: Int) -> String? {
        let parts = [
            added > 0 ? "the lines up to line \(added) were added" : nil,
            sent > added ? "\(sent == added + 1 ? "line" : "lines \(added + 1) to") \(sent) may have been added" : nil,
        ].compactMap { $0 }
        return parts.isEmpty ? nil : parts.joined(separator: ", and ")
    }

    func run(on path: String, encoding: TextEncoding?, _ context: ControlContext) async throws {
        let name = InputFile.name(path)
        let source = try await NIOThreadPool.singleton.runIfActive { try InputFile.openSource(path, context) }
        // The file is only read, so a failure to close it loses nothing.
        defer { try? source.close() }
        let signals = try CaughtSignal.all(exitCode: ControlFailure.refused)
        let interruption = Task {
            for await signal in signals {
                // Exit here, because the command may be blocked by its input.
                progress.withLock { progress in
                    let outcome = Self.outcome(progress.added, progress.sent) ?? "no lines were added"
                    context.errors.line("flotilla: interrupted: \(outcome)")
                    exit(128 + signal.number)
                }
            }
        }
        defer { interruption.cancel() }
        var reader = MessageLines(encoding: encoding, mayBeCutOff: InputFile.regularPart(of: source) == nil)
        var isLast = false
        do {
            while !isLast {
                let piece = try await NIOThreadPool.singleton.runIfActive { try InputFile.next(of: source, name) }
                isLast = piece.isEmpty
                let (lines, finding) = reader.read(piece, isLast: isLast)
                try await add(lines)
                if let finding { throw ControlFailure(ControlFailure.usage, "\(name): \(finding)") }
            }
        } catch {
            guard let outcome else { throw error }
            var failure = ControlFailure(error).following(outcome)
            failure.exitCode = ControlFailure.unknown
            throw failure
        }
        if outcome == nil { context.note("\(name) has no messages") }
    }

    private func add(_ lines: [MessageLines.Line]) async throws {
        var (rest, limit) = (lines[...], Queue.Settings.batchMax)
        while !rest.isEmpty {
            var bytes = 0
            let fitting = rest.prefix(limit).prefix {
                bytes += $0.body.readableBytes + template.size
                return bytes <= Self.batchBytes
            }
            let batch = rest.prefix(max(fitting.count, 1))
            var messages = Array(repeating: template, count: batch.count)
            for (position, line) in batch.enumerated() { messages[position].body = line.body }
            progress.withLock { $0.sent = batch[batch.endIndex - 1].number }
            do { try await add(messages) } catch {
                let failure = ControlFailure(error)
                if failure.exitCode != ControlFailure.unknown { progress.withLock { $0.sent = $0.added } }
                // A smaller batch may still fit.
                guard failure.code == .queueFull, batch.count > 1 else { throw error }
                limit = batch.count / 2
                continue
            }
            progress.withLock { $0.added = $0.sent }
            rest = rest.dropFirst(batch.count)
        }
    }
}
