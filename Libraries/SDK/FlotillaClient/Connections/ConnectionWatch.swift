/// Decides what to do about a connection on which nothing arrives. A host that loses power closes nothing, and a proxy
/// may acknowledge bytes that it can't pass on.
///
/// It counts ticks and reads no clock, so a pause of this process is no silence of the node.
struct ConnectionWatch {
    /// How many ticks `ClientConfiguration.suspicionTimeout` has.
    static let ticksPerTimeout = 8
    /// A node says nothing while a long frame reaches it. It gets one more tick for each so many bytes of the frame.
    private static let bytesPerTick = 64 << 10

    enum Action {
        /// Send a request that the node answers at once.
        case ping
        /// Ask the other nodes about the clusters that use this connection.
        case suspect
        /// Try whether a new connection works.
        case dial
        case close
    }

    private var silentTicks = 0
    private var longestFrame = 0
    /// About how many bytes have arrived in the last `ticksPerTimeout` ticks.
    private var recentBytes = 0
    private var isDialling = false
    private var closingTick: Int?

    /// Bytes have arrived, or the socket has taken some that had to wait.
    mutating func heard(bytes: Int = 0) { (silentTicks, closingTick, recentBytes) = (0, nil, recentBytes + bytes) }

    /// Whether an answer may be waiting behind others.
    var isReceivingBulk: Bool { recentBytes > 16 << 10 && silentTicks < Self.ticksPerTimeout }

    mutating func wrote(frameOf bytes: Int) { longestFrame = max(longestFrame, bytes) }

    /// All frames before the ping have arrived.
    mutating func pingWasAnswered(hasWrittenSince: Bool) { if !hasWrittenSince { longestFrame = 0 } }

    /// A node that has only paused answers on both connections, so the old one gets two more ticks.
    mutating func dialEnded(isWelcomed: Bool) {
        isDialling = false
        if isWelcomed, silentTicks >= diallingTick { closingTick = silentTicks + 2 }
    }

    private var diallingTick: Int { 3 * Self.ticksPerTimeout + longestFrame / Self.bytesPerTick }

    /// - Parameter isInUse: whether anything waits for the node.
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
        // Often at first, since the other nodes may notice the silence a little later.
        let interval = silentTicks < 2 * timeout ? 2 : timeout - 1
        return silentTicks >= timeout && silentTicks % interval == 0 ? .suspect : nil
    }
}
