import FlotillaMachine
import FlotillaWire

extension Queue: MachineWithAges {
    /// The estimated memory use of the queue in bytes.
    public var estimatedMemoryBytes: Int? {
        let inlineCount = messages.count - messages.loggedCount
        return messages.stateBytes + messages.count * 160 + inlineCount * 48 + messages.groupedCount * 80
            + keys.bytes + keys.count * 128 + consumers.count * 128
    }

    /// The estimated size of a snapshot and of the log entries that contain bodies.
    public var estimatedLiveBytes: Int? {
        messages.bytes + messages.loggedCount * 128 + keys.bytes + (messages.count + consumers.count + keys.count) * 64
    }

    /// The queue's metrics.
    public var overview: [NamedValue] {
        let status = status
        return [
            NamedValue(.queueMessagesReady, UInt64(status.ready)),
            NamedValue(.queueMessagesHeld, UInt64(status.held)),
            NamedValue(.queueMessagesDelayed, UInt64(status.delayed)),
            NamedValue(.queueDeadLetters, UInt64(status.dead)),
            NamedValue("queue_consumers", UInt64(status.consumers)),
            NamedValue("queue_refused_messages_total", tallies.refused),
            NamedValue("queue_expired_messages_total", tallies.expired),
            NamedValue(.queueMessagesMax, UInt64(settings.messagesMax)),
            NamedValue(.queueBytes, UInt64(status.bytes)),
            NamedValue(.queueBytesMax, UInt64(settings.bytesMax)),
            NamedValue("queue_deliveries_max", UInt64(settings.deliveriesMax)),
        ]
    }

    /// Returns for how long the oldest ready message has been ready, and for how much of that time the queue has
    /// delivered no message. Earlier versions than 4 record no times.
    package func ages(at now: LeaderTime) -> [NamedValue] {
        guard version >= 4 else { return [] }
        func age(since time: LeaderTime) -> UInt64 { now.nanosecondsSince1970 - min(time, now).nanosecondsSince1970 }
        let readySince = max(messages.readySince ?? now, upgradedAt)
        return [
            NamedValue("queue_oldest_ready_nanoseconds", age(since: readySince)),
            NamedValue("queue_unattended_nanoseconds", age(since: max(readySince, lastDeliveryAt))),
        ]
    }
}
