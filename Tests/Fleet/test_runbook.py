"""The procedures of docs/operate/disasters.md and backup.md, by the commands on those pages."""

import re
import shutil
import unittest
from datetime import UTC, datetime

from hosts import BIN, ROOT, until
from nodes import Nodes

ALL = ["n1", "n2", "n3"]


def commands(heading, page="disasters.md"):
    """The first block of commands below a heading."""
    text = (ROOT / "docs/operate" / page).read_text().split(f"# {heading}\n")[1]
    return re.search(r"```sh\n(.*?)```", text, re.DOTALL)[1]


class RunbookTests(unittest.TestCase):
    def setUp(self):
        self.fleet = self.enterContext(Nodes())
        self.fleet.create("kv")

    def expect_whole(self, *names):
        self.assertEqual([self.fleet.voters(name) for name in names], [ALL] * len(names))
        self.fleet.nodes["n1"].kill()
        self.assertTrue(all(map(self.fleet.has_key, names)))

    def test_a_lost_node(self):
        self.fleet.create("pinned", "--members n1,n2,n3")
        self.fleet.replace_disks("n3")
        # n3 is never ready, but it learns the reason only from another node.
        until("n3 names the cure",
              lambda: "flotilla node rebuild n3" in self.fleet.flotilla("node ready n3 --timeout 2", status=1))
        self.fleet.shell(commands("Rebuilding a node"))
        self.expect_whole("kv", "pinned")

    def test_an_old_copy_of_a_disk(self):
        fleet, data = self.fleet, self.fleet.folder / "n3"
        fleet.nodes["n3"].kill()
        shutil.copytree(data, fleet.folder / "copy")
        fleet.restart("n3")
        fleet.wait_for("n3")
        # n1 recognises the copy only if it has seen this start, and n3 can become ready through n2 alone.
        fleet.wait_for_connections()
        fleet.nodes["n3"].kill()
        shutil.rmtree(data)
        (fleet.folder / "copy").rename(data)
        fleet.restart("n3")
        until("it is kept out", lambda: "n3 runs on an old copy" in fleet.nodes["n1"].output())
        fleet.replace_disks("n3")
        fleet.shell(commands("Rebuilding a node"))
        self.expect_whole("kv")

    def test_a_lost_majority(self):
        fleet = self.fleet
        fleet.create("tree", "--machine tree --members n1,n2,n3")
        fleet.create("gone", "--members n2")
        fleet.restart("n1")
        fleet.wait_for("n1")
        fleet.replace_disks("n2", "n3")
        until("the list admits its gap", lambda: "could not check" in fleet.flotilla("cluster list 2>&1"))
        # A readiness probe asks after each command.
        probe = "\nflotilla node ready n2 --timeout 1 >/dev/null || true\n"
        script = commands("Recovering from quorum loss").replace("\n", probe)
        self.assertIn("would be alone: kv@n1\nwould be alone: tree@n1\n", fleet.shell(script))
        self.assertEqual([fleet.voters("kv"), fleet.voters("tree")], [ALL, ALL])
        until("the catalogue is renewed", lambda: "could not check" not in fleet.flotilla("cluster list 2>&1"))
        for command in ("cluster list", "node status", "server shrink --all"):
            self.assertIn("(flotilla cluster forget): gone\n", fleet.flotilla(f"{command} 2>&1"))
        self.assertRegex(fleet.flotilla("history --cluster tree"), r"revision=\d{16}")
        fleet.create("new")
        self.assertIn("exists, but is unreachable", fleet.flotilla("cluster start gone --timeout 2", status=4))
        fleet.flotilla("cluster forget gone")
        fleet.create("gone")
        self.expect_whole("kv", "tree", "new", "gone")

    def test_a_restore(self):
        fleet = self.fleet
        fleet.start("archiver", BIN / "flotilla-archiver", "run", "--database", fleet.folder / "archive.sqlite",
                    "--endpoints", fleet.endpoints)
        until("kv is archived", lambda: "kv" in fleet.shell("flotilla-archiver list --database archive.sqlite || true"))
        moment = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        fleet.flotilla("put /key mistake")
        script = re.sub(r"\S+Z\b", moment, commands("Restoring a cluster", "backup.md"))
        # The restore is refused until the archive covers the moment.
        self.assertIn("/key\tkv\n", until("it is restored", lambda: fleet.shell(f"({script}) || true")))

    def test_a_node_that_does_not_start(self):
        self.fleet.nodes["n3"].kill()
        for file in (self.fleet.folder / "n3/wal").glob("*.wal"):
            file.write_bytes(b"")
        self.fleet.nodes["n3"].start()
        self.assertEqual(self.fleet.nodes["n3"].process.wait(60), 1)
        self.assertIn("problem:", self.fleet.shell("flotilla doctor n3", status=1))
        self.fleet.replace_disks("n3")
        self.fleet.shell(commands("Rebuilding a node"))
        self.expect_whole("kv")
