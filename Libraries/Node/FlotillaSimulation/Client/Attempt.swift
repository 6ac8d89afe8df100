import FlotillaWire
import NIOCore

/// The target member, priority and connection with which a command is sent. Commands that share all three are applied
/// in the order in which they were sent.
struct CommandPath: Equatable {
    var server: ServerUID
    var priority: CommandPriority
    /// The number that identifies the connection among the client's connections.
    var connection: Int
}

/// A client's command or query, from its invocation until it is answered or the client gives up.
package final class Attempt {
    package let client: Int
    package let cluster: Int
    package let work: ClientWork
    package let invoked: UInt64
    /// The cluster's ID and last committed index at the time of the invocation, or `nil` if the cluster was not known
    /// then.
    var committedBefore: (cluster: ClusterID, index: LogIndex)?
    /// The time at which the response arrived, or `nil` if none has arrived.
    package private(set) var returned: UInt64?
    package private(set) var answer: ClientAnswer?
    /// The log index reported in the response.
    package private(set) var index: LogIndex?
    /// Whether the client has stopped waiting.
    package private(set) var isOver = false
    /// Whether the operation is known to have had no effect.
    package private(set) var hadNoEffect = false
    /// The correlation ID of the request that is in flight, or `nil` if no request is in flight.
    var correlation: UInt64?
    /// The command's session and serial number, or `nil` if the command has not been sent in a session.
    var place: CommandPrefix.Session?
    /// The number of copies of the command that have been sent and may still take effect.
    var copies = 0
    /// The number of times that the operation has been sent. `path` describes the most recent send.
    var sends = 0
    var path: CommandPath?
    /// The body of the command's log entry. The body and `checksum` are the same for every retry.
    var body = ByteBuffer()
    var checksum: UInt32 = 0

    init(client: Int, cluster: Int, work: ClientWork, invoked: UInt64) {
        self.client = client
        self.cluster = cluster
        self.work = work
        self.invoked = invoked
    }

    func answered(_ answer: ClientAnswer, index: LogIndex, at time: UInt64) {
        self.answer = answer
        self.index = index
        returned = time
        isOver = true
    }

    /// Records that the client has stopped waiting. A command with a copy in flight may still take effect. Any other
    /// operation is marked as having had no effect.
    func givenUp() {
        isOver = true
        hadNoEffect = copies == 0 || work.isQuery
    }
}
