import FlotillaWire

/// The write-ahead log's request to preallocate a file.
package struct WantedFile: Equatable, Sendable {
    /// The sequence number for the file.
    package var sequence: UInt64
    /// The sequence number of an obsolete log file to reuse; `nil` to create a new file.
    package var released: UInt64?
    /// The minimum length in bytes; `nil` for `wal-max-size-bytes`.
    package var length: UInt64?

    /// Creates a request for a file with this sequence number.
    package init(sequence: UInt64, released: UInt64? = nil, length: UInt64? = nil) {
        self.sequence = sequence
        self.released = released
        self.length = length
    }
}

/// A file that is ready for its first batch: preallocated, with a header, and durable under its final name.
package struct PreparedFile: Equatable, Sendable {
    let header: WALFileHeader

    /// The file's sequence number.
    package var sequence: UInt64 { header.sequence }
    /// The file's length in bytes.
    package var length: UInt64 { header.length }
}

/// Where the log continues after recovery, and which files it has.
package struct WALPosition: Sendable {
    /// The position in an existing file at which the log can resume writing: the last batch is complete, and no torn
    /// batch follows it.
    struct Resumption: Equatable, Sendable {
        var header: WALFileHeader
        var offset: UInt64
        /// Whether the last batch was a seal, an empty batch which proves that the previous batch was durable.
        var sealed: Bool
    }

    /// The node that the files belong to.
    var nodeID: NodeID
    /// The file and offset at which to resume writing; `nil` to begin with the next prepared file.
    var resumption: Resumption?
    /// The preallocated files that are ready for use, in ascending order of their sequence numbers.
    var prepared: [PreparedFile] = []
    /// The sequence number for the next file to prepare.
    var nextSequence: UInt64 = 1
    /// The number of the next batch.
    var nextBatch: UInt64 = 1
    /// The checksum of the last batch's header.
    var previousChecksum: UInt32 = 0
    /// The sequence number of the oldest file that is still needed; 0 if there is none.
    var oldestSequence: UInt64 = 0
    /// The members that have entries in the file in which the log resumes writing.
    var contents = WALFileTally()
    /// The sequence numbers of files that are no longer needed but still exist, in ascending order.
    var released: [UInt64] = []
    /// The length of each file in bytes, by sequence number. The lengths can differ, for example if
    /// `wal-max-size-bytes` has changed.
    var lengths: [UInt64: UInt64] = [:]
}

/// Everything that a `WriteAheadLog` needs to continue after recovery.
package struct WALStart: Sendable {
    var position: WALPosition
    var nodeState: WALNodeState

    init(position: WALPosition, nodeState: WALNodeState) {
        self.position = position
        self.nodeState = nodeState
    }

    /// The number of the newest batch; 0 if there is none.
    package var lastBatch: UInt64 { position.nextBatch - 1 }

    /// The status of the log before the first write.
    package var status: WALStatus {
        var status = WALStatus()
        status.countFiles(at: position)
        status.lastBatch = lastBatch
        return status
    }

    /// Creates the initial state for the empty write-ahead log of a new node.
    package init(nodeID: NodeID) { self.init(position: WALPosition(nodeID: nodeID), nodeState: WALNodeState()) }
}
