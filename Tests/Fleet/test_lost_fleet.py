"""All nodes lose their disks, and `flotilla-archiver restore --all` brings the clusters back."""

import json
import os
import shutil
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

from hosts import BIN, Group, free_address, run, until
from json_client import Client, b64, revision
from nodes import Nodes
from test_runbook import commands

CLUSTERS = int(os.environ.get("FLOTILLA_TEST_CLUSTERS", 24))
# For each machine: a command that writes a number, and one that shows it.
MACHINES = {
    "kv": ("put key {}", "get key"),
    "tree": ("put /key {}", "get /key"),
    "counter": ("counter add {}", "counter get"),
    "queue": ("queue enqueue {}", "queue status"),
}
COPY = """mkdir -p "copies/$FLOTILLA_COPY_CLUSTER" && cp "$FLOTILLA_COPY_FILE" part &&
    mv part "copies/$FLOTILLA_COPY_NAME" """


def now():
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Archive:
    """An archiver, and the archive's commands."""

    def __init__(self, group, endpoints, *flags):
        self.database, self.endpoints = group.folder / "archive.sqlite", endpoints
        self.program = group.start("archiver", BIN / "flotilla-archiver", "run", "--database", self.database,
                                   "--endpoints", endpoints, *flags, cwd=group.folder)
        until("the archiver runs", lambda: "ready archiver" in self.program.output())

    def list(self):
        return json.loads(run(BIN / "flotilla-archiver", "list", "--database", self.database, "--output", "json"))

    def wait_until_it_covers(self, names, seconds=60):
        moment = now()
        until("all is archived", lambda: {row["cluster"] for row in self.list() if row["coversUntil"] > moment
                                          and "deletedAt" not in row} >= set(names), seconds, pause=0.5)

    def wait_for_deletions(self, count):
        until("deletions are known",
              lambda: len({row["clusterID"] for row in self.list() if "deletedAt" in row}) == count, pause=0.5)

    def restore_command(self, *flags):
        source = [] if "--copies" in flags else ["--database", self.database]
        return [BIN / "flotilla-archiver", "restore", "--all", *source, "--endpoints", self.endpoints, *flags]

    def restore(self, *flags, status=0):
        """What has become of each cluster."""
        ended = subprocess.run([*self.restore_command(*flags), "--output", "json"], capture_output=True, text=True)
        assert ended.returncode == status, ended.stderr[-3_000:]
        return {outcome["cluster"]: outcome for outcome in json.loads(ended.stdout)}


def results(outcomes):
    return {name: outcome["result"] for name, outcome in outcomes.items()}


class LostFleetTests(unittest.TestCase):
    def begin(self, *flags, zones="aaa"):
        self.fleet = self.enterContext(Nodes(zones))
        self.fleet.create("kv")
        self.archive = Archive(self.fleet, self.fleet.endpoints, *flags)

    def lose_all(self):
        self.fleet.replace_disks(*self.fleet.nodes)
        for name in self.fleet.nodes:
            self.fleet.wait_for(name)

    def shapes(self):
        return {row["name"]: (row["machine"], row["managed"], sorted(row["members"]))
                for row in self.fleet.json("cluster list")}

    def test_living_clusters_come_back_as_they_were_while_the_archiver_runs(self):
        self.begin(zones="aabb")
        fleet = self.fleet
        fleet.create("pinned", "--machine tree --members n4")
        for name in ("gone", "reused"):
            fleet.create(name)
        self.archive.wait_until_it_covers(["kv", "pinned", "gone", "reused"])
        fleet.flotilla("member add pinned@n2")
        fleet.flotilla("put /key before --cluster kv")
        moment = now()
        self.archive.wait_until_it_covers(["gone", "reused"])
        for name in ("gone", "reused"):
            fleet.flotilla(f"cluster delete {name}")
        fleet.create("reused", "--machine tree")
        fleet.flotilla("put /key kv --cluster kv")
        self.archive.wait_for_deletions(2)
        self.archive.wait_until_it_covers(["kv", "pinned", "reused"])
        shapes = self.shapes()
        self.assertEqual(set(results(self.archive.restore()).values()), {"left out"}, "nothing is lost yet")
        uncovered = self.archive.restore("--to-time", "2200-01-01T00:00:00Z", status=1)["kv"]["note"]
        self.assertNotIn("delete", uncovered, "nothing could take the place of the cluster")

        self.lose_all()
        self.assertEqual(results(self.archive.restore("--dry-run")),
                         dict.fromkeys(shapes, "checked") | {"gone": "left out"})
        documented = commands("Restoring a whole fleet", "backup.md")
        printed = fleet.shell(documented.replace("10.0.0.1:7401", fleet.endpoints))
        self.assertIn("gone: left out: it was deleted at", printed)
        self.assertIn("3 restored, 0 restored earlier, 1 left out, 0 failed", printed)
        self.assertEqual(self.shapes(), shapes)
        self.assertTrue(all(map(fleet.has_key, shapes)))
        until("the new clusters are archived", lambda: len({row["clusterID"] for row in self.archive.list()}) == 8)
        self.assertEqual(results(self.archive.restore()),
                         dict.fromkeys(shapes, "restored earlier") | {"gone": "left out"})

        self.lose_all()
        self.assertEqual(set(results(self.archive.restore("--to-time", moment)).values()), {"restored"})
        self.assertEqual(fleet.flotilla("get /key"), "before\n")
        self.assertTrue(fleet.has_key("gone") and self.shapes()["reused"][0] == "kv")

    def test_an_interrupted_restore_of_many_clusters_goes_on(self):
        self.begin()
        fleet, pool = self.fleet, self.enterContext(ThreadPoolExecutor(4))
        machines = {f"c{number}": list(MACHINES)[number % len(MACHINES)] for number in range(CLUSTERS)}

        def for_all(line):
            return list(pool.map(lambda name: fleet.flotilla(f"{line(name)} --timeout 120"), machines))

        def write(name):
            return f"{MACHINES[machines[name]][0].format(name[1:])} --cluster {name}"

        def read(name):
            return f"{MACHINES[machines[name]][1]} --cluster {name}"

        for_all(lambda name: f"cluster start {name} --machine {machines[name]}")
        for_all(write)
        self.archive.wait_until_it_covers(["kv", *machines], 60 + CLUSTERS)
        self.archive.program.kill()
        before = (self.shapes(), for_all(read))
        self.lose_all()
        began = time.monotonic()
        with subprocess.Popen(self.archive.restore_command("--raise"), stdout=subprocess.PIPE, text=True) as first:
            self.assertIn(f"[1/{CLUSTERS + 1}]", first.stdout.readline())
            first.kill()
        outcomes = self.archive.restore("--raise")
        print(f"{len(outcomes)} clusters are restored in {time.monotonic() - began:.1f} s")
        self.assertEqual(set(results(outcomes).values()), {"restored", "restored earlier"})
        self.assertEqual((self.shapes(), for_all(read)), before)
        self.assertEqual(len({row["leader"].split("@")[1] for row in fleet.json("cluster list")}), 3)

    def test_a_second_run_does_without_a_lost_node(self):
        self.begin(zones="aaaa")
        fleet = self.fleet
        for name in ("learner", "stuck"):
            fleet.create(name, "--machine tree --members n1,n2,n4")
        self.archive.wait_until_it_covers(["kv", "learner", "stuck"])
        self.archive.program.kill()
        self.lose_all()
        # So an interrupted run leaves them.
        for name, members in [("learner", "n1"), ("stuck", "n1,n4")]:
            fleet.shell(f"flotilla-archiver restore --database archive.sqlite --from {name} --cluster {name} "
                        f"--members {members} --to-index latest")
        fleet.nodes["n4"].kill()
        # Until then, the member of `stuck` on n1 may still claim to lead.
        until("n1 misses n4", lambda: "n4" not in fleet.peers("n1"))
        fleet.flotilla("member add learner@n4 --no-wait")
        self.assertIn("learner@n4\tpromotable", fleet.flotilla("member list --cluster learner"))
        flags = ("--members", "n1,n2,n3", "--raise")
        outcomes = self.archive.restore(*flags, status=1)
        self.assertEqual(results(outcomes), {"kv": "restored", "learner": "restored earlier", "stuck": "failed"})
        self.assertEqual(fleet.voters("learner"), ["n1", "n2", "n3"])
        self.assertRegex(fleet.flotilla("history --cluster learner"), r"revision=\d{16}")
        fleet.shell(outcomes["stuck"]["note"].split("`")[1])
        self.assertEqual(self.archive.restore(*flags)["stuck"]["result"], "restored")
        self.assertTrue(all(map(fleet.has_key, outcomes)))

    def test_a_large_store_is_copied_once_and_comes_back_with_its_later_writes(self):
        fleet = self.fleet = self.enterContext(Nodes("a"))
        fleet.create("kv", "--members n1")
        (fleet.folder / "keys").write_text("".join(f"k{key}\t{os.urandom(500).hex()}\n" for key in range(2_000)))
        fleet.flotilla("import keys")
        archive = Archive(fleet, fleet.endpoints, "--check-interval", 1, "--copy-command", COPY)
        copies = fleet.folder / "copies"
        until("the snapshot is copied", lambda: list(copies.glob("kv/*")))
        for value in range(2):
            index = fleet.json(f"put last {value}")["index"]
            until("the log is copied", lambda index=index: any(
                int(file.stem.split("-")[1]) >= index for file in copies.glob("kv@log/*")))
        self.assertEqual((len(archive.list()), len(list(copies.glob("kv/*")))), (1, 1))
        self.assertLess(max(file.stat().st_size for file in copies.glob("kv@log/*")), 100_000)
        archive.program.kill()
        keys = fleet.flotilla("list")
        self.lose_all()
        self.assertEqual(results(archive.restore("--copies", copies)), {"kv": "restored"})
        self.assertEqual(fleet.flotilla("list"), keys)

    def test_empty_stores_of_gateways_and_hosts_are_not_taken_for_restored_ones(self):
        group, addresses, port = self.enterContext(Group()), [free_address() for _ in range(3)], free_address()
        endpoints, client = ",".join(addresses), Client(f"http://{port}")
        hosts = [group.start(f"host{number}", BIN / "TenantHost", address, address, group.folder / str(number),
                             *addresses)
                 for number, address in enumerate(addresses)]
        gateway = group.start("gateway", BIN / "flotilla-etcd", "--listen", port, "--endpoints", endpoints)

        def flotilla(*words):
            return run(BIN / "flotilla", *words, "--endpoints", endpoints, "--timeout", 30)

        def wait_for_hosts(times):
            until("the hosts serve", lambda: all(host.output().count("serving tenants") == times for host in hosts))

        wait_for_hosts(1)
        flotilla("put", "key", "value", "--cluster", "store")
        written = until("the gateway serves", lambda: client.put("key", "value"))
        archive = Archive(group, endpoints, "--clusters", "store,etcd")
        archive.wait_until_it_covers(["store", "etcd"])
        for program in [*hosts, gateway]:
            program.kill()
        for number, host in enumerate(hosts):
            shutil.rmtree(group.folder / str(number))
            host.start()
        gateway.start()
        wait_for_hosts(2)
        self.assertNotIn("kvs", until("the gateway has made an empty store", lambda: client.get("key")))
        until("the empty stores are archived", lambda: len({row["clusterID"] for row in archive.list()}) == 4)

        for name, outcome in archive.restore("--raise", status=1).items():
            self.assertIn("add --replace", outcome["note"])
            flotilla("cluster", "delete", name)
        archive.wait_for_deletions(2)
        self.assertEqual(results(archive.restore("--raise")), {"store": "restored", "etcd": "restored"})
        self.assertEqual(flotilla("get", "key", "--cluster", "store"), "value\n")
        self.assertEqual(flotilla("member", "list", "--cluster", "store").count("\tvoter"), 3)
        answer = until("the gateway follows the restored store", lambda: client.get("key"))
        self.assertEqual(answer["kvs"][0]["value"], b64("value"))
        self.assertGreater(revision(answer), written)
