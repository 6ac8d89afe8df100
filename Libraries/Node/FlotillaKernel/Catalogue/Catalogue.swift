import FlotillaMachine
import FlotillaWire
import HeapModule
import NIOCore

/// The state machine that maps cluster names to cluster IDs. It stores no membership, so moving a member never changes
/// the catalogue.
package struct Catalogue: StateMachine {
    package static var registryName: String { "flotilla/catalogue" }

    /// The registrations for each name. An established cluster has one registration without a claimant. A cluster that
    /// is still starting has one registration for each node that has claimed the name.
    private var rows: [ClusterName: [Registration]] = [:]
    private var names: [ClusterID: ClusterName] = [:]
    /// The stamp that identifies the last applied batch of changes from each node, used to ignore duplicate and delayed
    /// batches.
    private var stamps: [NodeID: CatalogueBatch.Stamp] = [:]

    init() {}

    package init(configuration: MachineConfiguration) {}

    package func clusters(named name: ClusterName) -> [ClusterID] {
        Set(rows[name, default: []].map(\.cluster)).sorted()
    }

    var nameCount: Int { rows.count }

    /// Returns up to `count` names that follow `last` in sorted order, each with one of its clusters. Uses a heap to
    /// avoid sorting all names for each page.
    func page(after last: ClusterName?, of count: Int = Limits.clustersPerPage) -> ClusterPage {
        var rest = Heap(rows.keys.filter { name in last.map { name > $0 } ?? true })
        let clusters = (0..<count).compactMap { _ in rest.popMin().flatMap { rows[$0]?.first } }.map {
            ClusterPage.Cluster(id: $0.cluster, name: $0.name, machine: "", leader: nil, members: [])
        }
        return ClusterPage(clusters: clusters, more: !rest.isEmpty)
    }

    /// All registrations, sorted by cluster name.
    var registrations: [Registration] { rows.sorted { $0.key < $1.key }.flatMap(\.value) }

    func hasApplied(_ batch: CatalogueBatch) -> Bool { stamps[batch.node] == batch.stamp }

    /// Returns whether applying `change` would have no effect. Redundant changes are common, because a node resends all
    /// of its registrations and deletions after each restart.
    func isNeedless(_ change: CatalogueBatch.Change) -> Bool {
        switch change {
        case .claim: false
        case .add(let row), .replace(let row): rows[row.name]?.contains(row) ?? false
        case .withdraw(let cluster), .release(let cluster): names[cluster] == nil
        }
    }

    // MARK: Commands

    package mutating func apply(_ batch: CatalogueBatch, at context: ApplyContext, effects: inout Effects) -> Nothing {
        apply(batch)
        return Nothing()
    }

    mutating func apply(_ batch: CatalogueBatch) {
        if let last = stamps[batch.node], batch.stamp <= last { return }
        stamps[batch.node] = batch.stamp
        for change in batch.changes {
            switch change {
            case .claim(let row): if clusters(named: row.name).allSatisfy({ $0 == row.cluster }) { add(row) }
            case .add(let row): add(row)
            case .replace(let row):
                if names[row.cluster] == nil { for old in clusters(named: row.name) { remove(old) { _ in true } } }
                add(row)
            case .withdraw(let cluster): remove(cluster) { $0.claimant == batch.node }
            case .release(let cluster): remove(cluster) { _ in true }
            }
        }
    }

    private mutating func add(_ row: Registration) {
        let known = rows[row.name, default: []]
        guard !known.contains(where: { $0 == row || $0.cluster == row.cluster && $0.claimant == nil }) else { return }
        rows[row.name] = known.filter { $0.cluster != row.cluster || row.claimant != nil } + [row]
        names[row.cluster] = row.name
    }

    private mutating func remove(_ cluster: ClusterID, where isMeant: (Registration) -> Bool) {
        guard let name = names[cluster] else { return }
        let rest = rows[name, default: []].filter { $0.cluster != cluster || !isMeant($0) }
        rows[name] = rest.isEmpty ? nil : rest
        if !rest.contains(where: { $0.cluster == cluster }) { names[cluster] = nil }
    }

    /// Does nothing. The catalogue needs no queries, because only the kernel reads the state, and does so directly.
    package func answer(_ query: Nothing, at context: QueryContext) -> Nothing { Nothing() }

    // MARK: Snapshots

    package var estimatedLiveBytes: Int? { 64 * names.count + 40 * stamps.count }

    /// Encodes the state as a sequence of batches: one empty batch for each node's stamp, followed by batches that add
    /// the registrations.
    package func snapshot() -> StateSnapshot? {
        StateSnapshot(from: nil as ArraySlice<CatalogueBatch>?) { [self] rest in
            if rest == nil { rest = pieces[...] }
            return rest?.popFirst().map { batch in
                var piece = ByteBuffer()
                batch.encode(into: &piece)
                return piece
            }
        }
    }

    private var pieces: [CatalogueBatch] {
        let none = CatalogueBatch.Stamp(incarnation: 0, number: 0)
        return stamps.sorted { $0.key < $1.key }.map { CatalogueBatch(node: $0.key, stamp: $0.value, changes: []) }
            + registrations.pages(of: Limits.clustersPerPage).map {
                CatalogueBatch(node: .none, stamp: none, changes: $0.map { .add($0) })
            }
    }

    package mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        apply(try CatalogueBatch(wholePiece: piece))
        stamps[.none] = nil
    }
}
