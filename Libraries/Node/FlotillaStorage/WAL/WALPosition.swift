import FlotillaWire

/// A request of the log for a prepared file.
public struct WantedFile: Equatable, Sendable {
    /// The sequence number for the file.
    public var sequence: UInt64
    /// The sequence number of the released file to reuse; `nil` to create a new one.
    public var released: UInt64?
    /// The minimum length in bytes; `nil` for `wal-max-size-bytes`.
    public var length: UInt64?

    /// A request for a file with this number.
    public init(sequence: UInt64, released: UInt64? = nil, length: UInt64? = nil) {
        self.sequence = sequence
        self.released = released
        self.length = length
    }
}

/// A file that is ready for its first batch: preallocated, with a header, and durable under its final name.
public struct PreparedFile: Equatable, Sendable {
    let header: WALFileHeader

    /// The file's sequence number.
    public var sequence: UInt64 { header.sequence }
    /// The file's length in bytes.
    public var length: UInt64 { header.length }
}

/// Where the log continues after recovery, and which files it has.
public struct WALPosition: Sendable {
    /// The end of a file that the log can continue to write: the last batch is whole, and no torn one follows it.
    struct Resumption: Equatable, Sendable {
        var header: WALFileHeader
        var offset: UInt64
        /// Whether the last batch was a seal.
        var sealed: Bool
    }

    /// The node that the files belong to.
    var nodeID: NodeID
    /// The file to continue in; `nil` to begin with the next prepared one.
    var resumption: Resumption?
    /// The prepared files, in ascending order.
    var prepared: [PreparedFile] = []
    /// The sequence number for the next file to prepare.
    var nextSequence: UInt64 = 1
    /// The number of the next batch.
    var nextBatch: UInt64 = 1
    /// The checksum of the last batch's header.
    var previousChecksum: UInt32 = 0
    /// The oldest file that is still needed; 0 if there is none.
    var oldestSequence: UInt64 = 0
    /// The servers with entries in the file of `resumption`.
    var contents = WALFileTally()
    /// Released files that still exist, in ascending order.
    var released: [UInt64] = []
    /// The length of each file in bytes, by sequence number. They can differ, as the setting may have changed.
    var lengths: [UInt64: UInt64] = [:]
}

/// Everything that a `WriteAheadLog` needs to continue after recovery.
public struct WALStart: Sendable {
    var position: WALPosition
    var nodeState: WALNodeState

    init(position: WALPosition, nodeState: WALNodeState) {
        self.position = position
        self.nodeState = nodeState
    }

    /// The number of the newest batch; 0 if there is none.
    public var lastBatch: UInt64 { position.nextBatch - 1 }

    /// The status of the log before the first write.
    package var status: WALStatus {
        var status = WALStatus()
        status.countFiles(at: position)
        status.lastBatch = lastBatch
        return status
    }

    /// The start of a new node's log.
    public init(nodeID: NodeID) { self.init(position: WALPosition(nodeID: nodeID), nodeState: WALNodeState()) }
}
