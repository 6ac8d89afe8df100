/// One line of the event file, to which the `LeaseUser` processes and the test append.
struct SoakEvent {
    enum Kind: String {
        // Events of any process. The test writes `killed` and `suspended` before it sends the signal.
        case ready, failed, killed, suspended
        /// A resumed process has had enough time to notice that it has lost its locks.
        case recovered
        // Events of lock holders, each with a lock and a fencing token.
        case begins, ends, returned, lost
        // Events of queue workers, each with a job and the number of sessions that the client has opened.
        case does, settled, refused, unsettled
    }

    let process: String
    let kind: Kind
    /// The name of the lock or the job.
    let subject: String
    /// The fencing token of a lock event, or the number of sessions of a job event.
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
