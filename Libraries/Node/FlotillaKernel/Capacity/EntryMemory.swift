import FlotillaStorage
import FlotillaWire
import NIOCore

/// Accounts for the memory of log entries and waiting commands on a node, and applies `memory-table-max-bytes`.
///
/// Every change of a memory table or a command queue goes through this type, which measures the change.
struct EntryMemory {
    let limit: Int
    /// Invariant: the total size of the memory tables and command queues of all running and stopped servers.
    private(set) var bytes = 0
    /// The approximate size of the largest table. The value is accurate only while flushes are due.
    private var largestTableBytes = 0
    /// The free memory that the most recently refused commands need; zero once any command fits.
    private var refusedBytes = 0

    init(limit: Int) { self.limit = limit }

    // MARK: Accounting

    /// Starts to count the table of a recovered server.
    mutating func add(_ table: MemoryTable) { adjust(by: table.byteCount) }

    /// Stops counting the table of a removed server.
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

    /// The last part of the limit is reserved for servers that use little memory.
    private var reserve: Int { limit / 32 }

    /// How much flushes should free. Flushes start at half of the limit.
    var excessBytes: Int { bytes - limit / 2 }

    /// Whether leaders refuse commands. That begins below the limit, and far below the limit for large commands.
    var isExhausted: Bool { bytes > limit - max(limit / 16, refusedBytes) }

    /// Whether the usage exceeds twice the limit, which is as far as followers may overshoot.
    var isFarOverLimit: Bool { bytes / 2 > limit }

    func fits(_ more: Int = 0) -> Bool { bytes + more <= limit }

    func needsReserve(for more: Int) -> Bool { bytes + more > limit - reserve }

    /// Returns the usage up to which the server of a table accepts commands.
    ///
    /// Only servers that use far less than the largest server may use the reserve. If every server below the average
    /// could, those servers would consume whatever flushes free, and the others would wait for their own flush.
    func limit(for table: MemoryTable, amongServers count: Int) -> Int {
        limit - (table.byteCount > largestTableBytes / 8 && count > 1 ? reserve : 0)
    }

    mutating func measureLargest(of tables: some Sequence<MemoryTable>) {
        largestTableBytes = excessBytes > 0 ? tables.reduce(0) { max($0, $1.byteCount) } : 0
    }

    /// - Parameter serverLimit: the result of `limit(for:amongServers:)` for the refusing server.
    mutating func recordRefusal(of commandBytes: Int, serverLimit: Int) {
        // Flushes free only the upper half of the limit, so no other node is likely to accept larger commands.
        if commandBytes <= limit / 2 { refusedBytes = commandBytes + limit - serverLimit }
    }

    mutating func clearRefusal() { refusedBytes = 0 }
}
