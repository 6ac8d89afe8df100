import FlotillaWire

/// Timeouts and size limits of a server.
public struct RaftSettings: Hashable, Sendable {
    /// A server that knows no leader campaigns after a random time between one and two election timeouts. This is also
    /// how long a leader goes on without hearing a majority, and how long it waits for a reply before it asks again.
    /// 500 ms by default.
    public var electionTimeout: Duration
    /// How long a follower waits before it campaigns once its leader is known to be lost: the connection to its node
    /// broke, or its node announced that it stopped. 5 to 30 ms by default.
    ///
    /// A wider range makes simultaneous campaigns rarer. A narrow one costs little: rivals mostly agree on one of them,
    /// and pre-votes write nothing to disk.
    public var lostLeaderDelay: ClosedRange<Duration>
    /// How long a server without term and entries waits before it campaigns by itself. Ten to twenty election timeouts
    /// by default: normally the node that starts the cluster triggers the first election.
    public var freshStartDelay: ClosedRange<Duration>
    /// The most bytes of entries in one `AppendEntries`. A single longer entry is sent all the same.
    public var appendBytes: Int
    /// The most bytes of entries in flight to one follower. One message is always allowed.
    public var followerWindowBytes: Int
    /// The most entries in flight to one follower.
    public var followerWindowEntries: Int

    /// Settings with these values. Sizes and timeouts must be positive.
    public init(
        electionTimeout: Duration = .milliseconds(500),
        lostLeaderDelay: ClosedRange<Duration> = .milliseconds(5)...(.milliseconds(30)),
        freshStartDelay: ClosedRange<Duration>? = nil,
        appendBytes: Int = Limits.appendBytes,
        followerWindowBytes: Int = Limits.followerWindowBytes,
        followerWindowEntries: Int = Limits.followerWindowEntries
    ) {
        precondition(electionTimeout > .zero, "an election timeout must be positive")
        precondition(appendBytes > 0 && followerWindowBytes > 0 && followerWindowEntries > 0, "a window of nothing")
        self.electionTimeout = electionTimeout
        self.lostLeaderDelay = lostLeaderDelay
        self.freshStartDelay = freshStartDelay ?? (electionTimeout * 10)...(electionTimeout * 20)
        self.appendBytes = appendBytes
        self.followerWindowBytes = followerWindowBytes
        self.followerWindowEntries = followerWindowEntries
    }

    /// The range of the random wait before a campaign when no leader is known.
    var electionDelay: ClosedRange<Duration> { electionTimeout...(electionTimeout * 2) }

    /// How much longer a server waits that is reluctant to lead.
    var reluctance: Duration { electionTimeout * 4 }

    /// The range of the random wait before the next election once the current one can't be won.
    var lostElectionDelay: ClosedRange<Duration> { electionTimeout / 8...electionTimeout / 4 }
}

extension RaftServer {
    /// How much a leader sends to a follower, and how long it waits for the reply: a compact copy of some settings.
    struct Window: Sendable {
        let appendBytes: Int
        let bytes: Int
        let entries: Int
        let patienceNanoseconds: UInt64

        init(_ settings: RaftSettings) {
            appendBytes = settings.appendBytes
            bytes = settings.followerWindowBytes
            entries = settings.followerWindowEntries
            patienceNanoseconds = min(settings.electionTimeout.wholeNanoseconds, .max >> 4)
        }

        /// When a reply is overdue that is awaited since an instant, if the timeout has doubled at most four times.
        func deadline(since instant: Instant, doublings: UInt8) -> Instant {
            let (sum, overflow) = instant.nanoseconds.addingReportingOverflow(patienceNanoseconds &<< UInt64(doublings))
            return Instant(nanoseconds: overflow ? .max : sum)
        }
    }
}
