import FlotillaWire

extension NodeAddress {
    /// Whether only processes of this machine reach a port here.
    package var isLoopback: Bool { host == "localhost" || host == "::1" || host.hasPrefix("127.") }
}
