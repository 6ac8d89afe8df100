"""An operator corrects a wrong restore, and `--replace` deletes nothing that it can't replace."""

import shutil
import sqlite3
import unittest
from contextlib import closing

from hosts import BIN, Group, free_address, run, until
from nodes import Nodes
from test_lost_fleet import COPY, Archive, now, results


class RepeatedRestoreTests(unittest.TestCase):
    def begin(self, *flags):
        """Archives the values "early" and "late", and returns a time between them."""
        self.fleet = self.enterContext(Nodes())
        self.fleet.create("kv")
        self.fleet.flotilla("put /key early")
        self.archive = Archive(self.fleet, self.fleet.endpoints, *flags)
        self.archive.wait_until_it_covers(["kv"])
        moment = now()
        self.fleet.flotilla("put /key late")
        self.archive.wait_until_it_covers(["kv"])
        return moment

    def value(self):
        return self.fleet.flotilla("get /key").strip()

    def restore_all(self, *flags, status=0):
        return results(self.archive.restore(*flags, status=status))["kv"], self.value()

    def test_a_lost_fleet_is_restored_again_from_the_archive_and_from_copies(self):
        moment = self.begin("--check-interval", 1, "--copy-command", COPY)
        fleet, archive = self.fleet, self.archive
        copies, download = fleet.folder / "copies", fleet.folder / "download"
        index = fleet.json("put /key late")["index"]
        until("the last write is copied",
              lambda: any(int(file.stem.split("-")[1]) >= index for file in copies.glob("kv/*")))
        fleet.replace_disks(*fleet.nodes)
        for name in fleet.nodes:
            fleet.wait_for(name)
        self.assertEqual(self.restore_all("--to-time", moment), ("restored", "early"))
        until("the wrong attempt is copied", lambda: list(copies.glob("kv/*-*-*")))
        shutil.copytree(copies, download)

        self.assertEqual(self.restore_all(status=1), ("failed", "early"))
        self.assertEqual(self.restore_all("--copies", download, "--replace"), ("restored", "late"))
        fleet.flotilla("put /key new")
        self.assertEqual(self.restore_all("--copies", download, "--replace"), ("restored earlier", "new"))
        self.assertEqual(self.restore_all("--to-time", moment, "--replace"), ("restored", "early"))

        fleet.flotilla("cluster delete kv")
        for source in [(), ("--copies", download)]:
            self.assertIn("add --replace", archive.restore(*source, status=1)["kv"]["note"])
        self.assertEqual(self.restore_all("--replace"), ("restored", "late"))
        self.assertEqual(fleet.voters("kv"), ["n1", "n2", "n3"])

    def test_the_last_write_before_a_deletion_is_restored(self):
        self.begin()
        fleet = self.fleet
        fleet.shell("flotilla put /key last; flotilla cluster delete kv")
        until("the archive has the deletion",
              lambda: "deleted" in fleet.shell("flotilla-archiver list --database archive.sqlite"))
        fleet.shell("flotilla-archiver restore --database archive.sqlite --from kv --cluster kv")
        self.assertEqual(self.value(), "last")

    def test_one_cluster_is_replaced_only_if_the_restore_is_possible(self):
        moment = self.begin()
        fleet = self.fleet
        self.archive.program.kill()

        def restore(options, status=0):
            printed = fleet.shell(
                f"flotilla-archiver restore --database archive.sqlite --from kv --cluster kv {options} 2>&1", status)
            self.assertEqual("deleted kv" in printed, status == 0, printed)
            return self.value()

        self.assertEqual(restore("--members n1", status=1), "late")
        fleet.flotilla("server stop kv@n3")
        self.assertEqual(restore(f"--members n3,n2,n1 --replace --to-time {moment}"), "early")
        self.assertEqual(restore("--members n1 --replace"), "late")
        self.assertEqual(restore("--members n1 --replace --snapshot 1"), "early")

        self.assertEqual(restore("--members n1 --replace --to-index 1000", status=1), "early")
        fleet.flotilla("node decommission n3")
        self.assertEqual(restore("--members n1,n3 --replace", status=1), "early")
        with closing(sqlite3.connect(self.archive.database)) as database, database:
            database.execute("UPDATE snapshotChunk SET checksum = 1")
        self.assertEqual(restore("--members n1 --replace", status=1), "early")
        self.assertEqual(self.restore_all("--to-time", moment, "--replace", status=1), ("failed", "early"))

    def test_the_permission_to_delete_is_not_enough_to_replace(self):
        group, address = self.enterContext(Group()), free_address()
        certs, access = group.folder / "certs", group.folder / "access"
        run(BIN / "flotilla", "certs", "create", certs, "--node", "n1", "--client", "owner")
        access.write_text("client/owner archive *\nclient/owner admin kv\n")
        node = group.start("n1", BIN / "flotilla-node", "--name", "n1", "--listen", address, "--data-dir",
                           group.folder / "n1", "--certs-dir", certs / "node/n1", "--access-file", access,
                           "--wal-max-size-bytes", 8 << 20, "--command-max-bytes", 1 << 20)
        until("the node listens", lambda: "ready n1" in node.output())
        owner = ("--certs-dir", certs / "client/owner")
        flotilla = (BIN / "flotilla", "--endpoints", address, "--timeout", 30, *owner)
        run(*flotilla, "cluster", "start", "kv", "--members", "n1")
        run(*flotilla, "put", "key", "value")
        archive = Archive(group, address, *owner)
        archive.wait_until_it_covers(["kv"])
        refusal = run(BIN / "flotilla-archiver", "restore", "--database", archive.database, "--endpoints", address,
                      *owner, "--from", "kv", "--cluster", "kv", "--members", "n1", "--replace", status=1)
        self.assertIn("admin", refusal)
        self.assertEqual(run(*flotilla, "get", "key"), "value\n")

    def test_a_state_that_has_shrunk_gets_a_small_snapshot(self):
        fleet = self.enterContext(Nodes("a"))
        fleet.create("kv", "--members n1")
        (fleet.folder / "keys").write_text("".join(f"k{key}\t{'v' * 500_000}\n" for key in range(3)))
        fleet.flotilla("import keys")
        archive = Archive(fleet, fleet.endpoints, "--check-interval", 1)
        archive.wait_until_it_covers(["kv"])
        for key in range(3):
            fleet.flotilla(f"delete k{key}")
        until("a small snapshot is archived", lambda: archive.list()[-1]["bytes"] < 100_000, pause=0.5)
