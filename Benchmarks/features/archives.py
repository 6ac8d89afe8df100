"""The commands of `flotilla-archiver`."""

import sqlite3
import struct
import zlib
from contextlib import closing, suppress
from pathlib import Path

from hosts import BIN, Program, until
from measuring import Row, Shell, nodes

ARCHIVER = "flotilla-archiver"
# A cluster with steady writes gets a log chunk every two seconds.
CHUNKS_PER_WEEK = 7 * 24 * 1_800


def number(path: Path, query: str) -> int:
    with suppress(sqlite3.OperationalError), closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as database:
        return int(database.execute(query).fetchone()[0] or 0)
    return 0


def archive(shell: Shell, count: int, *flags: str) -> Program:
    """Starts an archiver, and waits until it has snapshots of `count` clusters."""
    path = shell.fleet.folder / "archive.sqlite"
    program = shell.fleet.start(
        "archiver", BIN / ARCHIVER, "run", "--database", path, *shell.fleet.reach(), *flags)
    query = "SELECT count(DISTINCT clusterID) FROM snapshot"
    until("the first backups", lambda: number(path, query) >= count, 600, 0.2)
    return program


def measure_commands(shell: Shell, prefix: str, baseline: str) -> None:
    """Measures the commands that read the whole backup of `kv`."""
    for name, arguments in [
        ("list", ""), ("verify", ""), ("show", "--from kv"),
        ("restore --dry-run", "--from kv --cluster copy --to-index latest"),
        ("restore", "--from kv --cluster copy --to-index latest"),
        ("restore --replace", "--from kv --cluster kv --to-index latest"),
        ("prune --dry-run", "--keep 1"), ("prune", "--keep 1"), ("remove", "--cluster kv"),
    ]:
        if name == "remove":
            shell.run("flotilla cluster delete kv")
        shell.linear(f"{prefix}: {name}", f"{ARCHIVER} {name} {arguments} --database archive.sqlite", baseline)


def snapshots(table: dict[str, Row], scale: int) -> None:
    """A snapshot of 10,000 keys."""
    with nodes() as fleet:
        shell = Shell(table, fleet)
        shell.write_keys("keys.tsv", 10_000 * scale)
        shell.run("flotilla cluster start kv")
        baseline = "snapshot: import of the keys"
        shell.linear(baseline, "flotilla import keys.tsv --timeout 300")
        shell.measure("snapshot: run", lambda _: archive(shell, 1, "--clusters", "kv").kill(), is_linear=True,
                      baseline=baseline)
        shell.linear("snapshot: export", f"{ARCHIVER} export --snapshot 1 --to exported --database archive.sqlite",
                     baseline)
        measure_commands(shell, "snapshot", baseline)
        shell.linear("snapshot: discarded", f"{ARCHIVER} discarded n0", baseline)


def split_chunks(path: Path) -> None:
    """Gives each log entry its own chunk, as if the entries had been written at long intervals."""
    with closing(sqlite3.connect(path)) as database, database:
        chunks = database.execute("SELECT cluster, clusterID, data, archivedAt FROM logChunk ORDER BY id").fetchall()
        database.execute("DELETE FROM logChunk")
        for cluster, identity, data, archived_at in chunks:
            entries, start = zlib.decompress(data), 0
            while start < len(entries):
                length, index, term, time = struct.unpack_from("<4xIQQQ", entries, start)
                entry = entries[start:start + 40 + length]
                start += len(entry)
                database.execute(
                    "INSERT INTO logChunk VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
                    (cluster, identity, index, index, term, term, time, time, len(entry), zlib.crc32(entry),
                     zlib.compress(entry), archived_at))


def history(table: dict[str, Row], scale: int) -> None:
    """A log with one write every two seconds, for a tenth of a week."""
    with nodes() as fleet:
        shell, path = Shell(table, fleet), fleet.folder / "archive.sqlite"
        shell.write_keys("keys.tsv", CHUNKS_PER_WEEK // 10 * scale)
        shell.run("flotilla cluster start kv")
        program = archive(shell, 1, "--clusters", "kv", "--check-interval", "3600")
        shell.run("flotilla import keys.tsv --timeout 300")
        last = int(shell.run("flotilla put last 1 --output json | jq .index"))
        until("the log is archived", lambda: number(path, "SELECT max(lastIndex) FROM logChunk") >= last, 600, 0.2)
        program.kill()
        split_chunks(path)
        baseline = "history: gzip of the archive"
        shell.linear(baseline, "gzip -1 <archive.sqlite")

        def resume(_: int) -> None:
            program.start()
            index = int(shell.run("flotilla put last 2 --output json | jq .index"))
            until("the log continues", lambda: number(path, "SELECT max(lastIndex) FROM logChunk") >= index, 600, 0.5)
            program.kill()

        # The archiver may add a snapshot, after which the other commands would skip the log.
        shell.run("cp archive.sqlite saved")
        shell.measure("history: run", resume, is_linear=True, baseline=baseline)
        shell.run("rm archive.sqlite*; mv saved archive.sqlite")
        measure_commands(shell, "history", baseline)


def many(table: dict[str, Row], scale: int) -> None:
    """100 empty clusters."""
    count = 100 * scale
    with nodes() as fleet:
        shell = Shell(table, fleet)
        shell.linear("many: cluster start", f"flotilla cluster start c --count {count} --timeout 300")
        shell.measure("many: run", lambda _: archive(shell, count + 1).kill(), is_linear=True)
        for name in "list", "verify", "prune --keep 1":
            shell.linear(f"many: {name}", f"{ARCHIVER} {name} --database archive.sqlite", "many: cluster start")
        with nodes() as empty:
            names = ",".join(f"c-{each + 1}" for each in range(count))
            Shell(table, empty).linear(
                "many: restore --all",
                f"{ARCHIVER} restore --all --clusters {names} --database {fleet.folder}/archive.sqlite")
