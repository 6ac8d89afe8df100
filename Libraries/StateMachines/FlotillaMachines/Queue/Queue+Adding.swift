import FlotillaMachine
import FlotillaWire
import NIOCore

/// Adds messages to a queue.
extension Queue {
    mutating func enqueue(_ submission: Submission, at context: ApplyContext) -> Reply {
        if let id = original(of: submission) { return .enqueued(id: id, isNew: false) }
        guard hasRoom(count: 1, bytes: submission.size, keys: submission.key == nil ? 0 : 1) else {
            tallies.refused &+= 1
            return .full
        }
        return .enqueued(id: store(submission, position: 0, commandSize: submission.size, at: context), isNew: true)
    }

    /// Adds all messages that are not duplicates, or none if they do not all fit.
    mutating func add(_ submissions: [Submission], at context: ApplyContext) -> Reply {
        let new = submissions.filter { original(of: $0) == nil }
        let bytes = new.reduce(0) { $0 + $1.size }
        guard new.isEmpty || hasRoom(count: new.count, bytes: bytes, keys: new.count { $0.key != nil }) else {
            tallies.refused &+= UInt64(new.count)
            return .full
        }
        let commandSize = submissions.reduce(0) { $0 + $1.size }
        return .added(
            submissions.enumerated().map { position, submission in
                if let id = original(of: submission) { return Added(id: id, isNew: false) }
                let id = store(submission, position: position, commandSize: commandSize, at: context)
                return Added(id: id, isNew: true)
            })
    }

    /// Returns whether the command would add a new message or a label.
    public func mayGrow(_ command: Command) -> Bool {
        if case .changeOptions(let changes) = command { return changes.labels.values.contains { $0 != nil } }
        return command.submissions.contains { original(of: $0) == nil }
    }

    /// Returns the ID of the message of which `submission` is a duplicate.
    private func original(of submission: Submission) -> UInt64? {
        guard let record = submission.key.flatMap({ keys[Name($0)] }) else { return nil }
        return expiry(of: record).map { $0 > messages.clock } ?? true ? record.key : nil
    }

    private func hasRoom(count: Int, bytes: Int, keys newKeys: Int) -> Bool {
        messages.count + count <= settings.messagesMax && messages.bytes + bytes <= settings.bytesMax
            && (newKeys == 0 || keys.count + newKeys <= Settings.keysMax)
    }

    /// Stores a message of the current command, and returns its ID.
    private mutating func store(
        _ submission: Submission, position: Int, commandSize: Int, at context: ApplyContext
    ) -> UInt64 {
        let size = submission.size
        let isInline = context.machineVersion < 4 || size <= Body.inlineBytesMax && submission.attributes.isEmpty
        // The conversions cannot trap, because decoding has limited the command's size and its number of messages.
        let location = Location(
            index: context.index, size: UInt32(size), commandSize: UInt32(commandSize), position: UInt8(position))
        let due = Self.due(submission.delayMilliseconds, after: context.time)
        lastID += 1
        // Copy an inline body, because a slice of the command would retain the buffer of a whole batch of log entries.
        let entry = Entry(
            body: isInline ? .inline(Array(buffer: submission.body)) : .logged(location),
            group: submission.group.map { Name($0) }, enqueuedAt: messages.clock,
            state: due.map { .delayed(until: $0) } ?? .ready(since: messages.clock))
        messages.set(lastID, entry)
        if let key = submission.key {
            keys.remember(Keys.Record(key: lastID, name: Name(key), time: messages.clock))
            if hasSurplusKeys, let oldest = keys.oldest { keys.forget(oldest.key) }
        }
        return lastID
    }
}
