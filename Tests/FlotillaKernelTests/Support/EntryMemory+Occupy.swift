import FlotillaConsensus
import NIOCore

@testable import FlotillaEngine
@testable import FlotillaKernel

extension EntryMemory {
    /// Adds `bytes` to the memory usage, as if commands that belong to no member were waiting.
    mutating func occupy(_ bytes: Int) {
        var queue = WaitingCommands()
        update(&queue) { $0.append(.sample(bytes: bytes)) }
    }

    /// Subtracts `bytes` that an earlier call to `occupy` added to the memory usage.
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
