import Flotilla
import FlotillaSecurity
import FlotillaServing
import Foundation
import Logging
import NIOCore
import Synchronization

/// A connection from an etcd client. When the connection closes, the first recorded reason is logged.
final class AcceptedConnection: Sendable {
    let channel: any Channel
    /// The client's address, for the log.
    let origin: String
    private let reason = Mutex<(text: String, level: Logger.Level)?>(nil)
    private let isStopping = Atomic(false)

    init(_ channel: any Channel, log: LimitedLog) {
        self.channel = channel
        origin = channel.remoteAddress.map { "\($0.ipAddress ?? "?") port \($0.port ?? 0)" } ?? "an unknown address"
        channel.closeFuture.whenComplete { [self] _ in
            let usual = isStopping.load(ordering: .relaxed) ? "the gateway stops" : "the client has closed it"
            let (text, level) = reason.withLock { $0 } ?? (usual, .debug)
            log.write("a connection from \(origin) has ended: \(text.prefix(500))", at: level, on: channel.eventLoop)
        }
    }

    func close(because text: String) {
        reason.withLock { $0 = $0 ?? (text, .warning) }
        channel.close(promise: nil)
    }

    func close(after error: any Error) {
        note(error)
        channel.close(promise: nil)
    }

    /// Records an error as the reason for closing, without closing the connection. Used when another handler closes the
    /// connection.
    func note(_ error: any Error) {
        // Log an abrupt disconnect only at debug level, because port probes and exiting clients cause such errors
        // constantly.
        let hasHungUp =
            [ECONNRESET, EPIPE].contains((error as? IOError)?.errnoCode) || (error as? TLSFailure)?.isHangUp == true
        reason.withLock { $0 = $0 ?? ((error as? EtcdError)?.message ?? "\(error)", hasHungUp ? .debug : .warning) }
    }

    /// Closes the connection when its calls have finished, or after `time` at the latest.
    func stop(within time: Duration) {
        isStopping.store(true, ordering: .relaxed)
        channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
        channel.eventLoop.scheduleTask(in: time.timeAmount) { [self] in
            close(because: "the gateway stops, and the client has not taken all answers within \(time)")
        }
    }
}
