/// Detects a connection on which no data arrives, and decides when to ping, bypass or close it. TCP alone is not
/// enough: a host that loses power does not close its connections, and a proxy may acknowledge bytes that it cannot
/// forward.
///
/// The type counts ticks instead of reading a clock, so that a pause of this process is not mistaken for an
/// unresponsive node.
struct ConnectionWatch {
    /// The number of ticks in one `ClientConfiguration.suspicionTimeout`.
    static let ticksPerTimeout = 8
    /// A node sends nothing while it receives a large frame. For each `bytesPerTick` bytes of the frame, the client
    /// waits one more tick before it tries a new connection.
    private static let bytesPerTick = 64 << 10

    enum Action {
        /// Send a request to which a healthy node responds immediately.
        case ping
        /// Ask the other nodes for the current leaders of the clusters that use this connection.
        case suspect
        /// Open a second connection to the node, to test whether only this connection is broken.
        case dial
        case close
    }

    private var silentTicks = 0
    private var longestFrame = 0
    /// About how many bytes have arrived in the last `ticksPerTimeout` ticks.
    private var recentBytes = 0
    private var isDialling = false
    private var closingTick: Int?

    /// Records a sign of life: bytes have arrived, or the socket has accepted bytes that were waiting to be written.
    mutating func heard(bytes: Int = 0) { (silentTicks, closingTick, recentBytes) = (0, nil, recentBytes + bytes) }

    /// Whether large responses are arriving, in which case another response may be queued behind them.
    var isReceivingBulk: Bool { recentBytes > 16 << 10 && silentTicks < Self.ticksPerTimeout }

    mutating func wrote(frameOf bytes: Int) { longestFrame = max(longestFrame, bytes) }

    /// Records the response to a ping, which proves that the node has received all frames written before the ping.
    mutating func pingWasAnswered(hasWrittenSince: Bool) { if !hasWrittenSince { longestFrame = 0 } }

    /// Records whether a second connection, opened to test the unresponsive node, has succeeded. If so, the old
    /// connection is closed after two more ticks without data. The delay lets a node that was only paused respond on
    /// the old connection too.
    mutating func dialEnded(isWelcomed: Bool) {
        isDialling = false
        if isWelcomed, silentTicks >= diallingTick { closingTick = silentTicks + 2 }
    }

    private var diallingTick: Int { 3 * Self.ticksPerTimeout + longestFrame / Self.bytesPerTick }

    /// Advances the time by one tick, and returns the action that is due, if any.
    ///
    /// - Parameter isInUse: Returns whether any request or session depends on the connection.
    mutating func tick(isInUse: () -> Bool) -> Action? {
        let timeout = Self.ticksPerTimeout
        silentTicks += 1
        recentBytes -= recentBytes / timeout
        if silentTicks == closingTick { return .close }
        if silentTicks == timeout / 2 {
            if isInUse() { return .ping }
            (silentTicks, longestFrame) = (0, 0)
        }
        if silentTicks >= diallingTick, (silentTicks - diallingTick) % timeout == 0, !isDialling, closingTick == nil {
            isDialling = true
            return .dial
        }
        // Repeat `suspect` frequently at first, because the other nodes may notice the failure slightly later than the
        // client.
        let interval = silentTicks < 2 * timeout ? 2 : timeout - 1
        return silentTicks >= timeout && silentTicks % interval == 0 ? .suspect : nil
    }
}
