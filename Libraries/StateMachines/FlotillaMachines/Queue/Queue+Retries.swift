import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore

/// Delayed redelivery of messages that a consumer returns to the queue. Requires version 3 of the state machine.
extension Queue {
    /// A command that returns messages to the queue and delays their redelivery.
    ///
    /// This is not a case of `Command`, because a new case would break exhaustive switches in applications.
    package struct Retry: WireCodable, Equatable {
        package enum Delay: Equatable, Sendable {
            /// An exponential backoff based on the message's delivery count. State machine versions before 3 redeliver
            /// immediately.
            case backoff
            /// A fixed delay. State machine versions before 3 reject the command.
            case milliseconds(UInt64)
        }

        static let firstVersion: MachineVersion = 3
        /// A retry with backoff reuses the tag of `Command.giveBack`, and adds a flag after the message IDs. State
        /// machine versions before 3 ignore the flag.
        private static let backoffTag: UInt8 = 5
        private static let fixedDelayTag: UInt8 = 12

        let ids: [UInt64]
        let delay: Delay

        package init(_ ids: [UInt64], after delay: Delay) {
            self.ids = ids
            self.delay = delay
        }

        static func hasTag(_ tag: UInt8?) -> Bool { tag == backoffTag || tag == fixedDelayTag }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(delay == .backoff ? Self.backoffTag : Self.fixedDelayTag)
            buffer.writeList(ids) { $0.writeLittle($1) }
            switch delay {
            case .backoff: buffer.writeBool(true)
            case .milliseconds(let milliseconds): buffer.writeLittle(milliseconds)
            }
        }

        /// Decodes a retry. `Command.giveBack` is decoded as a retry without a delay.
        package init(from reader: inout WireReader) throws(WireError) {
            let tag: UInt8 = try reader.integer()
            guard Self.hasTag(tag) else { throw WireError(.malformed, "queue command \(tag) is not a retry") }
            ids = try reader.messageIDs()
            if tag == Self.fixedDelayTag {
                delay = .milliseconds(try reader.integer())
            } else if reader.remaining > 0, try reader.bool() {
                delay = .backoff
            } else {
                delay = .milliseconds(0)
            }
        }
    }

    /// Decodes a command, and rejects commands that `version` does not support.
    ///
    /// A command that returns messages with a delay is only validated here, and is decoded as `giveBack` without the
    /// delay. `applyEncoded` applies that command.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        var lookahead = reader
        guard version >= Retry.firstVersion, Retry.hasTag(try lookahead.integer(as: UInt8.self)) else {
            return try Command(from: &reader, at: version)
        }
        return .giveBack(try Retry(from: &reader).ids)
    }

    /// Applies a command that returns messages to the queue, with or without a delay. Returns `nil` for other commands,
    /// and before version 3.
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply? {
        guard context.machineVersion >= Retry.firstVersion, Retry.hasTag(command.first) else { return nil }
        var reader = WireReader(ByteBuffer(bytes: command))
        // Return `nil` for a malformed command. The caller then passes the command to `readCommand`, which reports the
        // error.
        guard let retry = try? Retry(from: &reader) else { return nil }
        let firstDelayed = delayed.first
        let count = giveBack(retry.ids, after: retry.delay, at: context)
        finishCommand(firstDelayedBefore: firstDelayed, at: context, &effects)
        return .done(count: count)
    }

    /// Returns the messages in `ids` to the queue if the command's session holds them, and returns the number of such
    /// messages. A message that has reached the delivery limit becomes a dead letter immediately.
    mutating func giveBack(_ ids: [UInt64], after delay: Retry.Delay, at context: ApplyContext) -> Int {
        guard let session = context.session else { return 0 }
        var count = 0
        var waiting: [Delayed] = []
        for id in ids {
            guard let entry = entries[id], entry.holder == session else { continue }
            count += 1
            release(id)
            if !hasReachedDeliveryLimit(entry), let due = Self.due(delay.length(for: entry), after: context.time) {
                waiting.append(Delayed(due: due, id: id))
            } else {
                requeue(id)
            }
        }
        self.delay(waiting)
        return count
    }
}

extension Queue.Retry.Delay {
    // All members must compute the same delays, so changing these values requires a new version.
    private static let firstBackoffMilliseconds: UInt64 = 1_000
    private static let backoffMillisecondsMax: UInt64 = 300_000

    /// Returns the delay of a message in milliseconds.
    fileprivate func length(for entry: Queue.Entry) -> UInt64 {
        if case .milliseconds(let milliseconds) = self { return milliseconds }
        // The upper bound keeps the shift from overflowing.
        let doublings = min(max(entry.countedDeliveries, 1) - 1, 32)
        return min(Self.firstBackoffMilliseconds << doublings, Self.backoffMillisecondsMax)
    }
}
