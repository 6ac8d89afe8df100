import FlotillaConsensus
import NIOCore

@testable import FlotillaKernel

extension EntryMemory {
    /// Counts memory for waiting commands that belong to no server.
    mutating func occupy(_ bytes: Int) {
        var queue = WaitingCommands()
        update(&queue) { $0.append(.sample(bytes: bytes)) }
    }

    /// Reverses `occupy`.
    mutating func vacate(_ bytes: Int) {
        var queue = WaitingCommands()
        queue.append(.sample(bytes: bytes))
        _ = drain(&queue)
    }
}

extension WaitingCommands.Batch {
    /// Returns a batch that counts as `bytes` but allocates no memory for its command.
    static func sample(bytes: Int) -> Self {
        let caller = Caller(speaker: .anybody, address: nil)
        let link = Link(id: .none, role: .client, caller: caller, opened: Instant(nanoseconds: 0))
        return Self(link: link, number: 1, items: ByteBuffer(), count: 1, bytes: bytes)
    }
}
