import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// Messages that are sent to a client together. Their bodies may have to be read from the Raft log first.
    struct Batch: Sendable {
        private var messages: [(id: UInt64, entry: Entry)] = []
        /// The log entries that contain the bodies.
        private(set) var indexes: [LogIndex] = []
        /// The size of the inline bodies and of the log entries.
        private var bytes = 0

        var isEmpty: Bool { messages.isEmpty }
        /// The highest log index at which one of the messages was assigned to a consumer.
        var assignedAt: LogIndex { messages.lazy.map(\.entry.assignedAt).max() ?? .zero }
        var count: Int { messages.count }

        /// Adds a message if the batch stays within `Settings.messageBytes`. The first message always fits.
        ///
        /// - Returns: Whether the message was added.
        mutating func add(_ id: UInt64, _ entry: Entry) -> Bool {
            let location = entry.body.location
            let needsRead = location != nil && location?.index != indexes.last
            let cost = location.map { needsRead ? Int($0.commandSize) : 0 } ?? entry.body.size
            guard isEmpty || location != nil && !needsRead || bytes + cost <= Settings.messageBytes else {
                return false
            }
            if needsRead, let location { indexes.append(location.index) }
            messages.append((id, entry))
            bytes += cost
            return true
        }

        /// Returns the messages with their bodies. Omits each message whose command is not among `commands`, which are
        /// the commands at `indexes`.
        func deliveries(from commands: ReadEntries = ReadEntries(of: [], payloads: [])) -> [Delivery] {
            var loaded: (position: Int, submissions: [Submission]) = (-1, [])
            return messages.compactMap { id, entry in
                switch entry.body {
                case .inline(let bytes): return entry.delivery(id, body: ByteBuffer(bytes: bytes))
                case .logged(let location):
                    if loaded.position < 0 || indexes[loaded.position] != location.index {
                        loaded = (loaded.position + 1, Self.submissions(in: commands[loaded.position + 1]))
                    }
                    guard let submission = loaded.submissions.dropFirst(Int(location.position)).first,
                        submission.size == location.size
                    else { return nil }
                    return entry.delivery(id, body: submission.body, attributes: submission.attributes)
                }
            }
        }

        private static func submissions(in command: ByteBuffer?) -> [Submission] {
            guard let command else { return [] }
            var reader = WireReader(command)
            // A command that cannot be decoded is not the expected command, so it counts as missing.
            return (try? Command(from: &reader))?.submissions ?? []
        }
    }
}

extension Queue.Entry {
    fileprivate func delivery(_ id: UInt64, body: ByteBuffer, attributes: [String: String] = [:]) -> Queue.Delivery {
        var delivery = Queue.Delivery(id: id, count: deliveries, body: body)
        (delivery.group, delivery.attributes) = (group?.text, attributes)
        delivery.enqueuedAt = enqueuedAt == .zero ? nil : enqueuedAt
        delivery.firstDeliveredAt = firstDeliveredAt == .zero ? nil : firstDeliveredAt
        (delivery.dueAt, delivery.holder) = (due, holder)
        return delivery
    }
}
