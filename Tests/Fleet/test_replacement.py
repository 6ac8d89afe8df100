"""A restore either has happened or has changed nothing, whichever program is killed meanwhile."""

import itertools
import os
import subprocess
import threading
import time
import unittest

from hosts import BIN, until
from nodes import Nodes
from test_lost_fleet import Archive

# The archiver announces each step, except for the decision, which the staging node n1 writes to a file.
STEPS = ["staging", "sending", "entries through", "decided", "deleted", "waiting for the members"]
VICTIMS = ["archiver", "n1", "n2", "n3"]
QUICK = [("decided", "archiver"), ("decided", "n1"), ("deleted", "n2")]


class Clients(threading.Thread):
    """Writes to the cluster kv and tries to create it, as applications do."""

    def __init__(self, fleet):
        super().__init__()
        self.fleet, self.is_over, self.created, self.last_write = fleet, threading.Event(), False, None

    def works(self, *words):
        command = [BIN / "flotilla", *words, "--endpoints", self.fleet.endpoints, "--timeout", "1"]
        return subprocess.run(command, capture_output=True).returncode == 0

    def run(self):
        while not self.is_over.is_set():
            self.created |= self.works("cluster", "start", "kv")
            key = f"written-{time.monotonic_ns()}"
            if self.works("put", key, "yes"):
                self.last_write = key

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.join()


class ReplacementTests(unittest.TestCase):
    def setUp(self):
        self.fleet = self.enterContext(Nodes())

    def back_up(self, *names):
        archive = Archive(self.fleet, self.fleet.endpoints, "--interval", 3600)
        archive.wait_until_it_covers(names)
        return archive

    def restore(self, options):
        return self.fleet.shell(f"flotilla-archiver restore --database archive.sqlite {options} 2>&1")

    def pending(self):
        health = subprocess.run([BIN / "flotilla", "health", "--output", "json", "--endpoints", self.fleet.endpoints],
                                capture_output=True, text=True)
        return health.returncode != 0 or "restore_pending" in health.stdout

    def interrupt(self, step, victim):
        """Kills a program at a step of a replacement, and returns the exit status of the restore."""
        decisions = self.fleet.folder / "n1" / "restores"
        decisions.unlink(missing_ok=True)
        command = [BIN / "flotilla-archiver", "restore", "--database", self.fleet.folder / "archive.sqlite",
                   "--endpoints", self.fleet.endpoints, "--from", "kv", "--cluster", "kv", "--replace", "--members",
                   "n1,n2,n3"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as restore:
            if step == "decided":
                until("the restore is decided", decisions.exists, pause=0.0005)
            else:
                self.assertTrue(any(line.startswith(step) for line in restore.stderr), step)
            if victim == "archiver":
                restore.kill()
            else:
                self.fleet.restart(victim)
            restore.stderr.read()
        return restore.returncode

    def test_clients_see_the_old_or_the_new_cluster(self):
        fleet = self.fleet
        fleet.create("kv", "--members n1,n2,n3")
        archive = self.back_up("kv")
        fleet.flotilla("put state restored")
        archive.wait_until_it_covers(["kv"])
        archive.program.kill()
        for step, victim in itertools.product(STEPS, VICTIMS) if os.environ.get("FLOTILLA_TEST_ALL") else QUICK:
            with self.subTest(step=step, victim=victim):
                fleet.flotilla("put state old")
                with Clients(fleet) as clients:
                    status = self.interrupt(step, victim)
                    until("nothing is pending", lambda: not self.pending(), pause=0.2)
                    until("kv has three voters", lambda: len(fleet.voters("kv")) == 3, pause=0.2)
                self.assertFalse(clients.created)
                self.assertEqual([row["name"] for row in fleet.json("cluster list")], ["kv"])
                state = fleet.flotilla("get state").strip()
                self.assertIn(state, ["restored"] if status == 0 else ["old", "restored"])
                if state == "old" and clients.last_write:
                    self.assertEqual(fleet.flotilla(f"get {clients.last_write}"), "yes\n")

    def test_a_replacement_does_not_repeat_revisions_or_share_a_lock(self):
        fleet = self.fleet
        fleet.create("tree", "--machine tree")
        fleet.flotilla("cluster start locks --machine locks")
        fleet.flotilla("lock door --cluster locks -- true")
        self.back_up("tree", "locks").program.kill()

        def next_revision():
            fleet.flotilla("put /key later --cluster tree")
            return fleet.json("history --cluster tree")["revision"]

        seen = next_revision()
        self.restore("--from tree --cluster tree --replace")
        self.assertGreater(next_revision(), seen)
        self.restore("--from tree --cluster tree --replace --keep-revisions")
        self.assertEqual(next_revision(), seen)

        holder = fleet.start("holder", BIN / "flotilla", "lock", "door", "--cluster", "locks", "--lease", 3,
                             "--endpoints", fleet.endpoints, "--", "sh", "-c", "echo $$ >held; exec sleep 600",
                             cwd=fleet.folder)
        until("the lock is held", (fleet.folder / "held").exists)
        restore = fleet.start("restore", BIN / "flotilla-archiver", "restore", "--database", "archive.sqlite", "--from",
                              "locks", "--cluster", "locks", "--replace", "--endpoints", fleet.endpoints,
                              cwd=fleet.folder)
        until("the old cluster is deleted", lambda: "locks" not in fleet.flotilla("cluster list"))
        self.assertNotIn("cluster forget", fleet.shell("flotilla cluster list 2>&1"))
        self.assertEqual(restore.process.wait(), 0)
        self.assertIn("no lock for 3 seconds", restore.output())
        fleet.shell("flotilla lock door --cluster locks -- sh -c '! kill -0 $(cat held)'")
        holder.kill()

    def test_a_new_fleet_with_a_node_down_takes_a_backup(self):
        self.fleet.create("tree", "--machine tree")
        self.back_up("tree").program.kill()
        self.fleet.replace_disks("n1", "n2", "n3")
        self.fleet.nodes["n3"].kill()
        until("n1 and n2 are connected", lambda: self.fleet.peers("n1") == {"n2"})
        self.restore("--from tree --cluster tree")
        self.assertTrue(self.fleet.has_key("tree"))
        self.assertEqual(self.fleet.voters("tree"), ["n1", "n2"])
