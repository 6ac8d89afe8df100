import FlotillaWire

extension NodeAddress {
    /// Whether the host is a loopback address, which only processes on the same host can reach.
    package var isLoopback: Bool { host == "localhost" || host == "::1" || host.hasPrefix("127.") }
}
