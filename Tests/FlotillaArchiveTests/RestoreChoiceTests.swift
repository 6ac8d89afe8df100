import FlotillaWire
import Testing

@testable import FlotillaArchive

/// What `restore --all` does with a name.
@Suite struct RestoreChoiceTests {
    private let old = ClusterID(high: 1, low: 2)
    private let other = ClusterID(high: 3, low: 4)
    private let restored = ClusterID(restoredFrom: ClusterID(high: 1, low: 2))

    private func archived(_ id: ClusterID, from begins: Int64 = 10, deletedAt: Int64? = nil) -> RestoreChoice.Archived {
        RestoreChoice.Archived(id: id, begins: begins, deletedAt: deletedAt, origin: "\(id)")
    }

    private func choice(
        _ archived: RestoreChoice.Archived..., holder: RestoreChoice.Holder? = nil, at moment: Int64? = nil
    ) throws -> RestoreChoice {
        RestoreChoice(try ClusterName("kv"), archived: archived, holders: holder.map { [$0] } ?? [], moment: moment)
    }

    @Test func `an identity shows what its cluster was restored from, in one direction only`() {
        #expect(restored.isRestored(from: old) && !restored.isRestored(from: other) && !old.isRestored(from: restored))
        #expect(!ClusterID(restoredFrom: restored).isRestored(from: old) && ClusterID(restoredFrom: old) != restored)
    }

    @Test func `a deleted cluster comes back only for a moment at which it lived`() throws {
        let (deleted, later) = (archived(old, deletedAt: 50), archived(other, from: 60))
        #expect(try choice(deleted) == .leaveOut("it was deleted at 1970-01-01T00:00:00.000Z"))
        #expect(try choice(deleted, later) == .restore(other))
        #expect(try choice(deleted, later, at: 49) == .restore(old))
        #expect(try choice(deleted, later, at: 55).failure?.contains("its oldest snapshot is from") == true)
    }

    @Test func `a cluster that was restored before lives on in the new one`() throws {
        #expect(try choice(archived(old), archived(restored, from: 60)) == .restore(restored))
        #expect(try choice(archived(old), archived(restored, from: 60), at: 20) == .restore(old))
        guard case .leaveOut = try choice(archived(old), archived(restored, from: 60, deletedAt: 70)) else {
            Issue.record("a deleted cluster comes back")
            return
        }
    }

    @Test func `a restored cluster does not stand in for its source at an earlier moment`() throws {
        var copy = archived(restored, from: 15)
        copy.archivedAt = 60
        #expect(try choice(archived(old), copy, at: 20) == .restore(old))
        #expect(try choice(archived(old), copy, at: 60) == .restore(restored))
    }

    @Test func `of two namesakes none is guessed`() throws {
        #expect(try choice(archived(old), archived(other)).failure?.hasSuffix("--id: \(old), \(other)") == true)
    }

    @Test func `an empty cluster of the name is a failure, also after it was archived`() throws {
        let empty = RestoreChoice.Holder(id: other)
        for found in try [choice(archived(old), holder: empty), choice(archived(old), archived(other), holder: empty)] {
            #expect(found.failure?.contains("`flotilla cluster delete kv`") == true)
        }
    }

    @Test func `a second run goes on with what the first has made`() throws {
        var holder = RestoreChoice.Holder(id: restored)
        let finish = RestoreChoice.finish(old, holder: restored)
        #expect(try choice(archived(old), holder: holder) == finish)
        #expect(try choice(archived(old), archived(restored, from: 60), holder: holder) == finish)
        #expect(try choice(archived(old), archived(restored, from: 60), holder: holder, at: 20) == finish)
        holder.isUnfinished = true
        #expect(try choice(archived(old), holder: holder) == .restore(old, remains: restored))
    }

    @Test func `a run for another moment does not take what the first has made`() throws {
        let holder = RestoreChoice.Holder(id: ClusterID(restoredFrom: old, to: RestorePoint(20)))
        #expect(try choice(archived(old), holder: holder, at: 20) == .finish(old, holder: holder.id))
        for moment in [nil, 21] as [Int64?] {
            #expect(try choice(archived(old), holder: holder, at: moment).failure?.contains("different point") == true)
        }
        #expect(try choice(archived(old), archived(holder.id, from: 60), holder: holder) == .leaveOut("it still runs"))
    }

    @Test func `a restore of an outdated cluster does not count`() throws {
        let holder = RestoreChoice.Holder(id: ClusterID(restoredFrom: old))
        #expect(try choice(archived(old), archived(restored, from: 60), holder: holder).failure != nil)
    }

    @Test func `a cluster that has survived is left alone if it works and is wanted as it is`() throws {
        #expect(try choice(archived(old), holder: .init(id: old)) == .leaveOut("it still runs"))
        #expect(try choice(archived(old), holder: .init(id: old), at: 20).failure?.hasPrefix("it still runs") == true)
        #expect(try choice(archived(old), holder: .init(id: old, hasLeader: false)).failure != nil)
    }
}

extension RestoreChoice {
    fileprivate var failure: String? {
        switch self {
        case .fail(let reason), .blocked(_, let reason): reason
        default: nil
        }
    }
}
