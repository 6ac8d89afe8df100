import FlotillaWire
import NIOCore

extension Sample {
    private static let snapshotName = SnapshotName(index: 4_096, term: 6)

    /// Messages between a node and an archiver.
    static let archive: [Sample] = [
        Sample(
            "watch-snapshots", "which snapshots were taken since announcement 7? wait up to ten seconds",
            correlation: 50,
            .request(.archive(.watch(after: 7, timeoutMilliseconds: 10_000)))),
        Sample(
            "snapshots-announced", "one was taken, that of kv through entry 4096", correlation: 50,
            .response(
                .archive(
                    .announced(
                        SnapshotAnnouncements(
                            number: 8, isIncomplete: false,
                            snapshots: [.init(cluster: clusterName, server: uid(1), name: snapshotName)]))))),
        Sample(
            "read-snapshot", "the beginning of the newest snapshot", correlation: 51,
            .request(.archive(.readSnapshot(uid(1), nil, .file(offset: 0))))),
        Sample(
            "read-snapshot-entries", "the entries that a snapshot needs, behind entry 17", correlation: 52,
            .request(.archive(.readSnapshot(uid(1), snapshotName, .entries(after: 17))))),
        Sample(
            "snapshot-read", "the first five of twelve bytes, and the machine's configuration", correlation: 51,
            .response(
                .archive(
                    .snapshot(
                        SnapshotRead(
                            name: snapshotName, position: .file(offset: 0),
                            content: .file(bytes: ByteBuffer(string: "state"), length: 12),
                            machineConfiguration: ByteBuffer(string: "settings")))))),
        Sample(
            "snapshot-read-gone", "the server has no such snapshot any more", correlation: 52,
            .response(
                .archive(
                    .snapshot(
                        SnapshotRead(
                            name: snapshotName, position: .entries(after: 17), content: .gone,
                            machineConfiguration: ByteBuffer()))))),
        Sample(
            "read-log", "committed entries from 18 on; wait up to ten seconds for the first", correlation: 53,
            .request(.archive(.readLog(uid(1), from: 18, timeoutMilliseconds: 10_000)))),
        Sample(
            "log-read", "the log begins at 12 and is committed through 20; no entry has come in time", correlation: 53,
            .response(.archive(.log(LogRead(first: 12, committed: 20, entries: ByteBuffer()))))),
        Sample(
            "restore-server", "make a server that waits for what it is to begin with", correlation: 54,
            .request(
                .archive(
                    .restoreServer(
                        ArchiveRequest.RestoreServer(
                            cluster: cluster, name: clusterName, uid: uid(1), machine: "kv",
                            machineConfiguration: ByteBuffer(string: "settings"), timeoutMilliseconds: 3_000))))),
        Sample(
            "restore-part", "the first five of twelve bytes of the snapshot that it begins with", correlation: 55,
            .request(
                .archive(
                    .restorePart(
                        uid(1), snapshotName, .file(offset: 0),
                        .file(bytes: ByteBuffer(string: "state"), length: 12))))),
        Sample(
            "restored", "the next part must begin at byte 5", correlation: 55,
            .response(.archive(.restored(next: .file(offset: 5))))),
        Sample(
            "restored-whole", "it has all of the snapshot, and its machine is made of it", correlation: 56,
            .response(.archive(.restored(next: nil)))),
        Sample(
            "restore-entries", "entries behind the snapshot", correlation: 57,
            .request(
                .archive(
                    .restoreEntries(uid(1), ByteBuffer(string: "entries"), timeoutMilliseconds: 3_000)))),
        Sample(
            "decide-restore", "delete the old cluster in term 6, and hold its name", correlation: 58,
            .request(
                .archive(
                    .decideRestore(
                        uid(1),
                        RestoreDecision(
                            replaced: .init(cluster: cluster, term: Term(6), pauseMilliseconds: 10_000),
                            lastIndex: .zero, members: nil),
                        timeoutMilliseconds: 3_000)))),
        Sample(
            "unfreeze", "make a frozen copy an ordinary cluster", correlation: 59,
            .request(.archive(.unfreeze(uid(1), timeoutMilliseconds: 3_000)))),
    ]
}
