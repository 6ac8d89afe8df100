import FlotillaStorage
import FlotillaWire
import NIOCore

/// Accounts for the memory of log entries and waiting commands on a node, and applies `memory-table-max-bytes`.
///
/// Every change of a memory table or a command queue goes through this type, which measures the change.
struct EntryMemory {
    let limit: Int
    /// Invariant: the total size of the memory tables and command queues of all running and stopped members.
    private(set) var bytes = 0
    /// The approximate size of the largest memory table. The value is accurate only while more than half of the limit
    /// is in use.
    private var largestTableBytes = 0
    /// The free memory that the most recently rejected commands need. Reset to zero when any command fits.
    private var refusedBytes = 0

    init(limit: Int) { self.limit = limit }

    // MARK: Accounting

    /// Adds the memory table of a recovered member to the total.
    mutating func add(_ table: MemoryTable) { adjust(by: table.byteCount) }

    /// Subtracts the memory table of a removed member from the total.
    mutating func remove(_ table: MemoryTable) { adjust(by: -table.byteCount) }

    @inline(__always)
    mutating func append(_ entries: ByteBuffer, first: LogIndex, count: Int, to table: MemoryTable) {
        table.append(entries, first: first, count: count)
        bytes += entries.readableBytes
        largestTableBytes = max(largestTableBytes, table.byteCount)
    }

    mutating func update(_ table: MemoryTable, _ change: (MemoryTable) -> Void) {
        let before = table.byteCount
        change(table)
        adjust(by: table.byteCount - before)
    }

    mutating func update<Result>(_ queue: inout WaitingCommands, _ change: (inout WaitingCommands) -> Result) -> Result
    {
        let before = queue.bytes
        defer { adjust(by: queue.bytes - before) }
        return change(&queue)
    }

    /// Removes and returns the batches of a queue that meet a condition.
    mutating func drain(
        _ queue: inout WaitingCommands, where condition: (WaitingCommands.Batch) -> Bool = { _ in true }
    ) -> [WaitingCommands.Batch] {
        update(&queue) { $0.removeAll(where: condition) }
    }

    private mutating func adjust(by difference: Int) {
        bytes += difference
        precondition(bytes >= 0, "more memory was released than was counted")
    }

    // MARK: Limits

    /// The part of the memory limit for log entries that is reserved for members that use little memory.
    private var reserve: Int { limit / 32 }

    /// The number of bytes that flushes to segments should free. Flushing starts when half of the limit is in use.
    var excessBytes: Int { bytes - limit / 2 }

    /// Whether memory is so nearly used up that leaders reject commands. The threshold is slightly below the limit, or
    /// far below the limit after large commands were rejected.
    var isExhausted: Bool { bytes > limit - max(limit / 16, refusedBytes) }

    /// Whether the memory used by log entries exceeds twice the limit. Followers may exceed the limit, but only up to
    /// that amount.
    var isFarOverLimit: Bool { bytes / 2 > limit }

    func fits(_ more: Int = 0) -> Bool { bytes + more <= limit }

    func needsReserve(for more: Int) -> Bool { bytes + more > limit - reserve }

    /// Returns the node-wide memory usage up to which the member that owns `table` accepts commands.
    ///
    /// The last 1/32 of the memory limit is reserved for members that use far less memory than the largest member. If
    /// every member with below-average usage could use this reserve, those members would consume all memory that
    /// flushes free, and the other members would have to wait for their own flush.
    func limit(for table: MemoryTable, amongServers count: Int) -> Int {
        limit - (table.byteCount > largestTableBytes / 8 && count > 1 ? reserve : 0)
    }

    mutating func measureLargest(of tables: some Sequence<MemoryTable>) {
        largestTableBytes = excessBytes > 0 ? tables.reduce(0) { max($0, $1.byteCount) } : 0
    }

    /// Records that commands were rejected for lack of memory, so that `isExhausted` reflects their size.
    ///
    /// - Parameter serverLimit: the result of `limit(for:amongServers:)` for the member that rejected the commands.
    mutating func recordRefusal(of commandBytes: Int, serverLimit: Int) {
        // Ignore commands that are larger than half of the memory limit. Recording them could make this node count as
        // full and transfer leadership, which is unlikely to help, because on every node flushes free only the upper
        // half of the limit.
        if commandBytes <= limit / 2 { refusedBytes = commandBytes + limit - serverLimit }
    }

    mutating func clearRefusal() { refusedBytes = 0 }
}
