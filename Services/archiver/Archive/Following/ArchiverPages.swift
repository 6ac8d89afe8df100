import FlotillaServing
import FlotillaWire
import Foundation
import Hummingbird

/// The archiver's HTTP endpoint `/metrics`.
struct ArchiverPages: Sendable {
    let database: ArchiveDatabase
    let counters: ArchiverCounters
    let archivesLogs: Bool

    func add(to router: Router<BasicRequestContext>) {
        router.get("/metrics") { request, _ in
            let format = MetricsText.Format(accept: request.headers[.accept])
            return Response.text(await metrics(format).text, type: format.contentType)
        }
    }

    func metrics(_ format: MetricsText.Format) async -> MetricsText {
        var text = MetricsText(format)
        text.addStartTime()
        let now = counters.now
        text.add(
            "flotilla_archiver_clusters", .gauge, "Clusters that are archived.", Double(now.clusters.count))
        text.add(
            "flotilla_archiver_missing_clusters", .gauge, "Clusters that the settings name, and that don't run.",
            Double(now.missingClusters))
        text.add(
            "flotilla_archiver_silent_nodes", .gauge, "Nodes that don't answer the archiver.", Double(now.silentNodes))
        text.add(
            "flotilla_archiver_snapshots_total", .counter, "Snapshots that this process has archived.",
            Double(now.snapshots))
        text.add(
            "flotilla_archiver_log_entries_total", .counter, "Entries of logs that this process has archived.",
            Double(now.logEntries))
        text.add(
            "flotilla_archiver_log_gaps_total", .counter,
            "How often entries had left every log before they were archived.", Double(now.gaps))
        text.add(
            "flotilla_archiver_copies_total", .counter, "Copies that the copy command has taken.",
            Double(now.copies))
        text.add(
            "flotilla_archiver_failures_total", .counter, "What could not be archived or copied at the first attempt.",
            Double(now.failures))
        text.add(
            "flotilla_archiver_last_pass_timestamp_seconds", .gauge, "When the clusters were last looked at.",
            now.lastPass)
        text.add(
            "flotilla_archiver_disk_full_total", .counter, "Failures for which the archive's disk was too full.",
            Double(now.diskFull))
        addAges(of: now, to: &text)
        await addArchive(to: &text)
        await addReach(of: now.clusters, to: &text)
        return text
    }

    private func addAges(of now: ArchiverCounters.Values, to text: inout MetricsText) {
        func age(_ date: Date?) -> Double { date.map { max(0, Date.now.timeIntervalSince($0)) } ?? 0 }
        text.add(
            "flotilla_archiver_copy_wait_seconds", .gauge, "The longest time that a copy has been due.",
            age(now.copyWaitsSince))
        text.add(
            "flotilla_archiver_window_shortenings_total", .counter,
            "Times that the size limit removed history that should have been kept.", Double(now.shortenings))
        let freshness = now.clusters.map(\.freshness)
        guard !freshness.isEmpty else { return }
        text.add(
            "flotilla_archiver_oldest_snapshot_age_seconds", .gauge,
            "The longest time since a cluster was known to need no new snapshot.",
            age(freshness.map(\.snapshot).min()))
        guard archivesLogs else { return }
        text.add(
            "flotilla_archiver_oldest_log_age_seconds", .gauge,
            "The longest time since the archive had all that a cluster had committed.", age(freshness.map(\.log).min()))
    }

    private func addReach(of clusters: [FollowedCluster], to text: inout MetricsText) async {
        // If the archive is unreadable, omit the metric for each cluster's oldest restorable time. The other metrics
        // report the failure.
        guard let times = try? await database.reading({ try $0.oldestRestorableTimes() }) else { return }
        let duplicates = Dictionary(grouping: clusters, by: \.name)
        for cluster in clusters {
            guard let time = times[cluster.id.description] else { continue }
            var labels: [MetricsText.Label] = [("cluster", cluster.name.description)]
            if duplicates[cluster.name]?.count != 1 { labels.append(("cluster_id", cluster.id.description)) }
            text.add(
                "flotilla_archiver_oldest_restorable_timestamp_seconds", .gauge,
                "The earliest time to which the cluster can be restored.", labels, Double(time) / 1e9)
        }
    }

    /// Adds the metrics about the archive file and its disk. Omits values that can't be read instead of failing,
    /// because the other metrics matter most when the archive has a problem.
    private func addArchive(to text: inout MetricsText) async {
        text.add(
            "flotilla_archiver_file_missing", .gauge, "1 if the archive's file was removed or replaced.",
            (try? database.checkFiles()) == nil ? 1 : 0)
        if let size = try? await database.reading({ try $0.size() }) {
            text.add("flotilla_archiver_stored_snapshots", .gauge, "Snapshots in the archive.", Double(size.snapshots))
            text.add(
                "flotilla_archiver_stored_bytes", .gauge, "Bytes that snapshots and logs take in the archive.",
                Double(size.bytes))
        }
        if let disk = try? await database.reading({ try $0.reserve.space() }) {
            text.add("flotilla_archiver_disk_bytes", .gauge, "The size of the archive's disk.", Double(disk.total))
            text.add(
                "flotilla_archiver_disk_free_bytes", .gauge, "Free bytes on the archive's disk.", Double(disk.free))
        }
    }
}

extension MetricsText {
    /// Adds a sample without labels.
    fileprivate mutating func add(_ name: String, _ kind: Kind, _ help: String, _ value: Double) {
        add(name, kind, help, [], value)
    }
}
