import FlotillaWire
import Testing

@testable import FlotillaArchive

/// Tests which action `restore --all` chooses for a cluster name.
@Suite struct RestoreChoiceTests {
    private let old = ClusterID(high: 1, low: 2)
    private let other = ClusterID(high: 3, low: 4)
    private let restored = ClusterID(restoredFrom: ClusterID(high: 1, low: 2))

    private func archived(_ id: ClusterID, from begins: Int64 = 10, deletedAt: Int64? = nil) -> RestoreChoice.Archived {
        RestoreChoice.Archived(id: id, begins: begins, deletedAt: deletedAt, origin: "\(id)")
    }

    private func choice(
        _ archived: RestoreChoice.Archived..., holder: RestoreChoice.Holder? = nil, at moment: Int64? = nil,
        replaces: Bool = false, isNamed: Bool = false
    ) throws -> RestoreChoice {
        RestoreChoice(
            try ClusterName("kv"), archived: archived, holders: holder.map { [$0] } ?? [], moment: moment,
            replaces: replaces, isNamed: isNamed)
    }

    @Test func `a restored cluster's ID identifies its direct source and no other cluster`() {
        #expect(restored.isRestored(from: old) && !restored.isRestored(from: other) && !old.isRestored(from: restored))
        #expect(!ClusterID(restoredFrom: restored).isRestored(from: old) && ClusterID(restoredFrom: old) != restored)
    }

    @Test func `a deleted cluster is restored only to a time at which it existed`() throws {
        let (deleted, later) = (archived(old, deletedAt: 50), archived(other, from: 60))
        #expect(try choice(deleted) == .leaveOut("it was deleted at 1970-01-01T00:00:00.000Z"))
        #expect(try choice(deleted, later) == .restore(other))
        #expect(try choice(deleted, later, at: 49) == .restore(old))
        #expect(try choice(deleted, later, at: 55).failure?.contains("its oldest snapshot is from") == true)
    }

    @Test func `an earlier restore supersedes its source, except for times before it existed`() throws {
        #expect(try choice(archived(old), archived(restored, from: 60)) == .restore(restored))
        #expect(try choice(archived(old), archived(restored, from: 60), at: 20) == .restore(old))
    }

    @Test func `a lost cluster can be restored again after its first restore was deleted`() throws {
        var unrecorded = archived(restored, from: 60)
        unrecorded.isDeletedOnNodes = true
        for attempt in [archived(restored, from: 60, deletedAt: 70), unrecorded] {
            let failure = try #require(try choice(archived(old), attempt).failure)
            #expect(failure.contains("\(old)") && failure.contains("\(restored)"))
            #expect(try choice(archived(old), attempt, replaces: true) == .restore(old))
            #expect(try choice(archived(old), attempt, archived(other), holder: .init(id: other)).failure != nil)
            let next = ClusterID(restoredFrom: old, to: .latest(through: 0))
            #expect(
                try choice(archived(old), attempt, holder: .init(id: next), replaces: true)
                    == .finish(old, holder: next))
            let grandchild = ClusterID(restoredFrom: restored)
            #expect(try choice(archived(old), attempt, archived(grandchild)) == .restore(grandchild))
        }
        #expect(try choice(unrecorded) == .restore(restored))
    }

    @Test func `a name that can't be restored as requested is reported as a failure`() throws {
        #expect(try choice(archived(old, deletedAt: 50), isNamed: true).failure?.contains("--from kv") == true)
        #expect(try choice(holder: .init(id: old), at: 20).failure != nil)
        #expect(try choice(holder: .init(id: old, hasLeader: false)).failure != nil)
        let early = RestoreChoice.Holder(id: ClusterID(restoredFrom: old, to: RestorePoint(20)))
        #expect(try choice(archived(old, deletedAt: 50), holder: early, replaces: true).failure != nil)
    }

    @Test func `--replace deletes only clusters that lack the requested state`() throws {
        let early = RestoreChoice.Holder(id: ClusterID(restoredFrom: old, to: RestorePoint(20)))
        #expect(try choice(archived(old), archived(early.id, from: 60), holder: early, replaces: true) == .replace(old))
        #expect(try choice(archived(old), holder: early, at: 20, replaces: true) == .finish(old, holder: early.id))
        for id in [old, other, restored] {
            #expect(try choice(archived(old), holder: .init(id: id), at: 20, replaces: true) == .replace(old))
        }
        #expect(try choice(archived(old), holder: .init(id: old), replaces: true) == .leaveOut("it still runs"))
        #expect(try choice(archived(old), holder: .init(id: old, hasLeader: false), replaces: true).failure != nil)
        let stranger = RestoreChoice.Holder(id: ClusterID(high: 9, low: 9))
        #expect(try choice(archived(old), archived(other), holder: stranger, replaces: true).failure != nil)
    }

    @Test func `without --to-time, --replace keeps a cluster that is over a week newer than the backup`() throws {
        for id in [other, ClusterID(restoredFrom: old, to: RestorePoint(20))] {
            var (source, current) = (archived(old), archived(id))
            source.coveredUntil = 50
            current.archivedAt = 8 * 86_400 * 1_000_000_000
            current.lastArchivedAt = current.archivedAt
            #expect(
                try choice(source, current, holder: .init(id: id), replaces: true).failure?.contains("week") == true)
            #expect(try choice(source, holder: .init(id: id), at: 30, replaces: true) == .replace(old))
        }
    }

    @Test(arguments: [100, 1 << 24 - 1, 1 << 40] as [Int64])
    func `a restore from outdated copies does not count as the latest state`(index: Int64) throws {
        let holder = RestoreChoice.Holder(id: ClusterID(restoredFrom: old, to: .latest(through: index)))
        var source = archived(old)
        for last in [index - 1, index] {
            source.lastIndex = last
            #expect(try choice(source, holder: holder, replaces: true) == .finish(old, holder: holder.id))
        }
        source.lastIndex = index + 1
        #expect(try choice(source, holder: holder, replaces: true) == .replace(old))
        let ofEarlierRelease = ClusterID(restoredFrom: old, to: RestorePoint(nil))
        #expect(try choice(source, holder: .init(id: ofEarlierRelease)) == .finish(old, holder: ofEarlierRelease))
    }

    @Test func `a restored cluster is not chosen for a time before it was first archived`() throws {
        var copy = archived(restored, from: 15)
        copy.archivedAt = 60
        #expect(try choice(archived(old), copy, at: 20) == .restore(old))
        #expect(try choice(archived(old), copy, at: 60) == .restore(restored))
    }

    @Test func `two undeleted clusters with the same name cause a failure that asks for --id`() throws {
        #expect(try choice(archived(old), archived(other)).failure?.hasSuffix("--id: \(old), \(other)") == true)
    }

    @Test func `an unrelated cluster with the same name blocks the restore, even if it is archived`() throws {
        let empty = RestoreChoice.Holder(id: other)
        for found in try [choice(archived(old), holder: empty), choice(archived(old), archived(other), holder: empty)] {
            #expect(found.failure?.contains("add --replace") == true)
        }
    }

    @Test func `a second run resumes the restore that the first run began`() throws {
        let holder = RestoreChoice.Holder(id: restored)
        let finish = RestoreChoice.finish(old, holder: restored)
        #expect(try choice(archived(old), holder: holder) == finish)
        #expect(try choice(archived(old), archived(restored, from: 60), holder: holder) == finish)
        #expect(try choice(archived(old), archived(restored, from: 60), holder: holder, at: 20) == finish)
    }

    @Test func `a run for a different time does not accept the result of an earlier run`() throws {
        let holder = RestoreChoice.Holder(id: ClusterID(restoredFrom: old, to: RestorePoint(20)))
        #expect(try choice(archived(old), holder: holder, at: 20) == .finish(old, holder: holder.id))
        for moment in [nil, 21] as [Int64?] {
            #expect(try choice(archived(old), holder: holder, at: moment).failure?.contains("different point") == true)
        }
        #expect(try choice(archived(old), archived(holder.id, from: 60), holder: holder).failure != nil)
    }

    @Test func `a cluster restored from a superseded backup is not accepted as restored`() throws {
        let holder = RestoreChoice.Holder(id: ClusterID(restoredFrom: old))
        #expect(try choice(archived(old), archived(restored, from: 60), holder: holder).failure != nil)
    }

    @Test func `a surviving cluster is skipped only if it has a leader and no earlier time is requested`() throws {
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
