import FlotillaConsensus
import FlotillaWire

/// The coordinator's state during a census. A census collects the cluster names from all nodes, and creates a new
/// catalogue that contains these names.
struct Census {
    enum Progress: Equatable {
        case waiting(for: [NodeID])
        case found([Registration])
        /// The collected names have been appended to the new catalogue's log, up to and including the entry at index
        /// `through`.
        case seeded(through: LogIndex, term: Term, names: Int)
    }

    let ballot: Ballot
    /// The nodes that must take part. The census fails if this list or `fleets` changes.
    let electorate: [NodeID]
    let fleets: [FleetID]
    private(set) var progress: Progress
    private(set) var lastProgress: Instant
    /// The number of the page expected next from each node that has not sent its last page.
    private var nextPages: [NodeID: UInt32]
    private var hosted: Set<Registration> = []
    /// The most up-to-date copy of each earlier catalogue that the nodes have sent. Less recent copies are ignored,
    /// because they would restore cluster names that have been released.
    private var copies: [ClusterID: (end: (Term, LogIndex), rows: Set<Registration>)] = [:]

    init(_ ballot: Ballot, electorate: [NodeID], fleets: [FleetID], now: Instant) {
        self.ballot = ballot
        self.electorate = electorate
        self.fleets = fleets
        progress = .waiting(for: electorate)
        lastProgress = now
        nextPages = Dictionary(electorate.map { ($0, 0) }, uniquingKeysWith: max)
    }

    /// Adds a page of registrations from `node` to the census. Ignores a page that is out of sequence.
    ///
    /// - Returns: the number of the page to request from the node next, or `nil` if no request is needed.
    mutating func receive(_ page: CensusPage, from node: NodeID, at now: Instant) -> UInt32? {
        guard nextPages[node] == page.number else { return nil }
        nextPages[node] = page.isLast ? nil : page.number &+ 1
        lastProgress = now
        if let catalogue = page.catalogue {
            let end = (page.lastTerm, page.lastIndex)
            if copies[catalogue].map({ $0.end < end }) ?? true { copies[catalogue] = (end, []) }
            if copies[catalogue].map({ $0.end == end }) == true { copies[catalogue]?.rows.formUnion(page.rows) }
        } else {
            hosted.formUnion(page.rows)
        }
        progress = nextPages.isEmpty ? .found(rows) : .waiting(for: nextPages.keys.sorted())
        return nextPages[node]
    }

    private var rows: [Registration] {
        copies.values.reduce(hosted) { $0.union($1.rows) }.sorted {
            ($0.cluster, $0.claimant ?? .none, $0.name) < ($1.cluster, $1.claimant ?? .none, $1.name)
        }
    }

    mutating func seeded(through index: LogIndex, in term: Term, at now: Instant) {
        guard case .found(let rows) = progress else { return }
        progress = .seeded(through: index, term: term, names: Set(rows.map(\.name)).count)
        lastProgress = now
    }
}

/// A node's response to a census, which collects the cluster names from all nodes. The node captures its names once,
/// after its promise of the census's ballot is durable, and then sends them page by page.
struct CensusAnswer {
    let ballot: Ballot
    let coordinator: NodeID
    private var pages: [CensusPage] = []

    init(_ ballot: Ballot, to coordinator: NodeID) {
        self.ballot = ballot
        self.coordinator = coordinator
    }

    var isTaken: Bool { !pages.isEmpty }

    /// Stores the node's registrations as numbered pages, and marks the last page.
    ///
    /// - Parameter parts: the lists of registrations. Each list is split into as many pages as it needs.
    mutating func addPages(_ parts: [CensusPage]) {
        for part in parts {
            for rows in part.rows.isEmpty ? [[]] : part.rows.pages(of: Limits.clustersPerPage) {
                var page = part
                page.rows = rows
                page.number = UInt32(pages.count)
                pages.append(page)
            }
        }
        if isTaken { pages[pages.count - 1].isLast = true }
    }

    subscript(page: UInt32) -> CensusPage? { Int(page) < pages.count ? pages[Int(page)] : nil }
}
