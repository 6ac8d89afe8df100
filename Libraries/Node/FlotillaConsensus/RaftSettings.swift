import FlotillaWire

/// The election timeouts and replication limits of a cluster member.
public struct RaftSettings: Hashable, Sendable {
    /// The base timeout for elections and replication.
    ///
    /// A member without a known leader starts an election after a random delay of one to two timeouts. The timeout is
    /// also how long a leader remains leader without contact with a majority, and how long a leader initially waits for
    /// a reply before retrying. The default is 500 ms.
    ///
    /// Changing this property does not adjust other timeouts. `KernelConfiguration.scaleTimeouts(toElectionTimeout:)`
    /// adjusts them together.
    public var electionTimeout: Duration
    /// The range of the random delay before a follower starts an election when its leader is known to be down.
    ///
    /// The delay applies, for example, when the connection to the leader's node breaks or that node announces that the
    /// leader has stopped. The default is 5 to 30 ms.
    ///
    /// A wider range makes simultaneous elections less likely. A narrow range costs little, because competing
    /// candidates usually agree on one candidate, and pre-votes write nothing to disk.
    public var lostLeaderDelay: ClosedRange<Duration>
    /// The range of the random delay before a new member, with term 0 and an empty log, starts an election.
    ///
    /// The default is 10 to 20 election timeouts. The delay is long because the node that creates a cluster normally
    /// triggers the first election.
    public var freshStartDelay: ClosedRange<Duration>
    /// The maximum size of the log entries in one `AppendEntries` message, in bytes.
    ///
    /// An entry that exceeds the limit is sent alone. The default is 256 KiB.
    public var appendBytes: Int
    /// The maximum size of the unacknowledged log entries sent to one follower, in bytes.
    ///
    /// One message is always allowed, regardless of its size. The default is 4 MiB.
    public var followerWindowBytes: Int
    /// The maximum number of unacknowledged log entries sent to one follower.
    ///
    /// The default is 32,768.
    public var followerWindowEntries: Int

    /// Creates settings with the given timeouts and limits.
    ///
    /// If `freshStartDelay` is `nil`, the delay is 10 to 20 times `electionTimeout`.
    ///
    /// - Precondition: `electionTimeout`, `appendBytes`, `followerWindowBytes` and `followerWindowEntries` are
    ///   positive.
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

    /// The additional election delay of a member that should avoid becoming leader (`isReluctantToLead`).
    var reluctance: Duration { electionTimeout * 4 }

    /// The range of the shortened random delay before a candidate retries after a split vote that no member can win.
    var lostElectionDelay: ClosedRange<Duration> { electionTimeout / 8...electionTimeout / 4 }
}

extension RaftServer {
    /// A compact copy of the settings that limit how much a leader sends to a follower and how long it waits for a
    /// reply.
    struct Window: Sendable {
        let appendBytes: Int
        let bytes: Int
        let entries: Int
        let timeoutNanoseconds: UInt64

        init(_ settings: RaftSettings) {
            appendBytes = settings.appendBytes
            bytes = settings.followerWindowBytes
            entries = settings.followerWindowEntries
            timeoutNanoseconds = min(settings.electionTimeout.wholeNanoseconds, .max >> 4)
        }

        /// Returns the deadline for a reply awaited since `instant`, with the timeout doubled `doublings` times.
        /// `doublings` must not exceed 4.
        func deadline(since instant: Instant, doublings: UInt8) -> Instant {
            let (sum, overflow) = instant.nanoseconds.addingReportingOverflow(timeoutNanoseconds &<< UInt64(doublings))
            return Instant(nanoseconds: overflow ? .max : sum)
        }
    }
}
