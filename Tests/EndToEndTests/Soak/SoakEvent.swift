/// A line of the file that the processes of `LeaseUser` and the test append to.
struct SoakEvent {
    enum Kind: String {
        // Of any process. The test writes `killed` and `suspended` before the signal.
        case ready, failed, killed, suspended
        /// A suspended process has had the time to notice what it has lost.
        case recovered
        // Of holders, with a lock and a token.
        case begins, ends, returned, lost
        // Of workers, with a job and the number of sessions that the client has opened.
        case does, settled, refused, unsettled
    }

    let process: String
    let kind: Kind
    /// The lock or the job.
    let subject: String
    /// The token or the number of sessions.
    let number: UInt64

    init(_ line: some StringProtocol) throws {
        let words = line.split(separator: " ").map { String($0) }
        guard words.count >= 2, let kind = Kind(rawValue: words[1]) else {
            throw EndToEndError("this line is no event: \(line)")
        }
        self.kind = kind
        process = words[0]
        subject = words.dropFirst(2).first ?? ""
        number = words.dropFirst(3).first.flatMap { UInt64($0) } ?? 0
    }
}
