import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#endif

/// Options of TCP sockets that only Linux has under these names. Other systems keep their defaults.
extension Channel {
    /// Closes the connection about 45 seconds after the other host has vanished, whether or not data is on its way. By
    /// default Linux takes two hours for an idle connection.
    package func noticeVanishedHost() {
        #if os(Linux)
            setTCPOption(TCP_KEEPIDLE, to: 15)
            setTCPOption(TCP_KEEPINTVL, to: 10)
            setTCPOption(TCP_USER_TIMEOUT, to: 45_000)
        #endif
    }

    /// Lets the system queue only 128 KiB that it has not sent yet, so that urgent frames don't wait behind megabytes. The
    /// bytes in flight are not limited.
    package func keepSendQueueShort() {
        #if os(Linux)
            setTCPOption(TCP_NOTSENT_LOWAT, to: 128 << 10)
        #endif
    }

    private func setTCPOption(_ name: CInt, to value: Int) {
        // Some sandboxes lack these options. The connection works without them.
        _ = setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: SocketOptionValue(value))
    }
}
