import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#endif

/// Sets Linux-specific TCP socket options. On other systems, these methods do nothing.
extension Channel {
    /// Configures TCP to close the connection about 45 seconds after the remote host stops responding, whether or not
    /// data is in flight. By default, Linux takes two hours to detect this on an idle connection.
    package func noticeVanishedHost() {
        #if os(Linux)
            setTCPOption(TCP_KEEPIDLE, to: 15)
            setTCPOption(TCP_KEEPINTVL, to: 10)
            setTCPOption(TCP_USER_TIMEOUT, to: 45_000)
        #endif
    }

    /// Limits the unsent data in the socket's send buffer to 128 KiB, so that urgent frames do not queue behind
    /// megabytes of bulk data. The bytes in flight are not limited.
    package func keepSendQueueShort() {
        #if os(Linux)
            setTCPOption(TCP_NOTSENT_LOWAT, to: 128 << 10)
        #endif
    }

    private func setTCPOption(_ name: CInt, to value: Int) {
        // Ignore failures: some sandboxes do not support these options, and the connection works without them.
        _ = setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: SocketOptionValue(value))
    }
}
