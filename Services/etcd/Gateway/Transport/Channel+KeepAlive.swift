import Foundation
import NIOCore

extension Channel {
    /// Closes an idle connection about 45 seconds after the client's host has vanished. Systems other than Linux keep
    /// their default times.
    ///
    /// `TCP_USER_TIMEOUT` stays unset, because it would also disconnect a live client that has paused reading.
    func enableKeepAlive() {
        // Ignore failures, because some sandboxes lack these socket options and the connection works without them.
        _ = setOption(.socketOption(.so_keepalive), value: 1)
        #if os(Linux)
            for (name, value) in [(TCP_KEEPIDLE, 15), (TCP_KEEPINTVL, 10), (TCP_KEEPCNT, 3)] {
                _ = setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: SocketOptionValue(value))
            }
        #endif
    }
}
