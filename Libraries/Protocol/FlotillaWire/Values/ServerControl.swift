import NIOCore

/// What an operator can have a node do to its own server of a cluster, without asking the other members.
@_documentation(visibility: internal)
public enum ServerControl: UInt8, Sendable, CaseIterable {
    /// Starts a server that was stopped.
    case start = 0
    /// Stops the server until it, or its node, is started again. Its data stays.
    case stop = 1
    /// Stops it and starts it again.
    case restart = 2
    /// Stops the server and starts it again, and has it apply the entries again that have crashed the node twice.
    case retryApply = 3
    /// Deletes the server with all its data.
    case delete = 4
    /// Makes the server the only member of its cluster, for when the majority is lost for good. What only the other
    /// members had is lost.
    case shrink = 5

    init(from reader: inout WireReader) throws(WireError) {
        let number: UInt8 = try reader.integer()
        guard let control = ServerControl(rawValue: number) else {
            throw WireError(.malformed, "unknown way \(number) to control a server")
        }
        self = control
    }
}
