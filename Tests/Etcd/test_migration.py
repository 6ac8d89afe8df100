"""Moves data from etcd to Flotilla with `restore --etcd-snapshot`, and back with `etcdctl snapshot save`."""

import contextlib
import itertools
import json
import shutil
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from hosts import BIN, ROOT, EtcdHosts, FlotillaHosts, run, until
from json_client import Client, Refused, b64, revision
from test_comparison import EVERYTHING, Requests, events

FILES = ROOT / "Tests/Etcd/Snapshots"
NUMBERS = itertools.count()


def contents(client, **fields):
    return client.call("kv/range", **EVERYTHING, **fields).get("kvs", [])


def leases(client):
    found = client.call("lease/leases").get("leases", [])
    return {each["ID"]: client.call("lease/timetolive", ID=each["ID"]).get("grantedTTL") for each in found}


def now(client):
    return revision(client.get("-"))


class MigrationTests(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.hosts = cls.enterClassContext(FlotillaHosts())

    def save(self, client):
        file = self.hosts.folder / f"{next(NUMBERS)}.db"
        run("etcdctl", "--dial-timeout=60s", "--endpoints", client.address, "snapshot", "save", file)
        return file

    def restore(self, file, name, *flags, status=0):
        return run(BIN / "flotilla-archiver", "restore", "--etcd-snapshot", file, "--cluster", name,
                   *self.hosts.reach(), *flags, status=status)

    def serve(self, name):
        url, gateway = self.hosts.gateway("--cluster", name)
        self.addCleanup(gateway.kill)
        until("the store is served", lambda: Client(url).get("-"))
        return Client(url)

    def imported(self, file, *flags):
        name = f"store{next(NUMBERS)}"
        self.restore(file, name, *flags)
        return self.serve(name)

    def exported(self, client):
        return self.enterContext(EtcdHosts(1, restore=[self.save(client)])).client()

    def expect_equal(self, client, other):
        self.assertEqual((contents(client), leases(client)), (contents(other), leases(other)))

    def expect_compacted(self, client, start):
        self.assertIn("compact_revision", next(client.watch(**EVERYTHING, start_revision=start)))

    def test_random_data_goes_there_and_back(self):
        etcd, requests = self.enterContext(EtcdHosts(1)).client(), Requests(1)
        for number in range(600):
            path, fields = requests.next()
            etcd.request("POST", f"/v3/{path}", json.dumps(fields))
            etcd.put(f"/k/{number * 7 % 250}\xff", "v" * (1_400_000 if number % 200 == 0 else number * 5))
            if number == 300:
                etcd.call("kv/compaction", revision=now(etcd))
        etcd.call("kv/deleterange", key=b64("/k/7\xff"))
        last, flotilla = now(etcd), self.imported(self.save(etcd))
        self.expect_equal(etcd, flotilla)
        self.assertEqual(now(flotilla), last + 1)
        self.expect_compacted(flotilla, last)
        watch = flotilla.watch(**EVERYTHING, start_revision=last + 1)
        changes = [{"request_put": {"key": b64("new")}}, {"request_delete_range": {"key": b64("/k/8\xff")}},
                   {"request_put": {"key": b64("/k/1\xff")}}]
        final = revision(flotilla.call("kv/txn", success=changes))
        seen, back = events(watch, final), self.exported(flotilla)
        self.expect_equal(flotilla, back)
        self.assertEqual(now(back), final)
        self.assertEqual(events(back.watch(**EVERYTHING, start_revision=final), final), seen)
        self.expect_compacted(back, final - 1)
        # etcd must be able to modify and compact the file's pages.
        back.call("kv/compaction", revision=revision(back.call("kv/deleterange", **EVERYTHING)), physical=True)
        self.assertEqual((back.put("a"), len(contents(back))), (final + 2, 1))

    def test_empty_and_raised_stores_keep_their_revisions(self):
        flotilla = self.imported(self.save(self.enterContext(EtcdHosts(1)).client()))
        back = self.exported(flotilla)
        self.assertEqual((now(flotilla), now(back), contents(back)), (2, 2, []))
        raised = self.imported(FILES / "3.5.db", "--raise")
        back = self.exported(raised)
        self.assertTrue(now(back) == now(raised) > 10**15)
        # This file ends with an empty record, as after `--bump-revision`.
        again = self.imported(self.save(back))
        self.assertEqual(now(again), now(raised) + 1)
        self.expect_equal(raised, again)

    def test_an_imported_lease_expires_and_its_cluster_heals(self):
        etcd = self.enterContext(EtcdHosts(1)).client()
        for number, key in enumerate(["/a/lasting", "/b/other"], 1):
            etcd.put(key, lease=etcd.call("lease/grant", ID=number, TTL=600)["ID"])
        etcd.put("/a/brief", lease=etcd.call("lease/grant", ID=3, TTL=5)["ID"])
        file = self.save(etcd)
        self.assertIn("checked on", self.restore(file, "part", "--prefix", "/a/", "--dry-run"))
        result = json.loads(self.restore(file, "part", "--prefix", "/a/", "--output", "json"))
        self.assertEqual((result["keys"], result["leases"], len(result["members"])), (2, 2, 3))
        clusters = json.loads(self.hosts.flotilla("cluster", "list", "--output", "json"))
        self.assertEqual([each["managed"] for each in clusters if each["name"] == "part"], [True])
        flotilla = self.serve("part")
        until("the lease expires", lambda: leases(flotilla) == {"1": "600"})
        self.assertEqual([each["key"] for each in contents(flotilla)], [b64("/a/lasting")])

    def test_an_import_avoids_an_emptied_node(self):
        hosts = self.enterContext(FlotillaHosts(4))
        hosts.flotilla("cluster", "start", "old", "--machine", "kv", "--members", "n1,n2,n3")
        hosts.kill(3)
        shutil.rmtree(hosts.folder / "n3")
        hosts.hosts[3][0].start()
        until("the emptied node runs", lambda: hosts.hosts[3][0].output().count("recovered 0 bytes") == 2)
        for name in ["a", "b", "c"]:
            result = run(BIN / "flotilla-archiver", "restore", "--etcd-snapshot", FILES / "3.6.db", "--cluster", name,
                         "--output", "json", *hosts.reach())
            self.assertEqual(len(json.loads(result)["members"]), 3)

    def test_a_refused_file_creates_nothing(self):
        truncated = self.hosts.folder / "truncated.db"
        truncated.write_bytes((FILES / "3.6.db").read_bytes()[:20_000])
        for file, flags, status, text in [
            (truncated, [], 1, "truncated"), (FILES / "contents.json", [], 1, "not a snapshot of etcd"),
            (FILES / "missing", [], 1, "No such file"), (FILES / "3.6-auth.db", [], 2, "--without-auth"),
            (FILES / "3.6.db", ["--set", "max-bytes=1000"], 2, "max-bytes"),
            (FILES / "3.6.db", ["--prefix", "nothing"], 2, "begins with 'nothing'"),
        ]:
            self.assertIn(text, self.restore(file, "refused", *flags, status=status))
        self.assertNotIn("refused", self.hosts.flotilla("cluster", "list"))

    def test_a_snapshot_during_writes_expiry_and_leader_changes_equals_its_revision(self):
        client, is_over = self.hosts.client(), threading.Event()
        for number in range(30):
            client.put(f"/large/{number}", "v" * 200_000)

        def write():
            writer = self.hosts.client(1)
            for number in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count()):
                with contextlib.suppress(Refused):
                    # Each key is overwritten only once, so that its last lease expires at any rate of writes.
                    writer.put(f"/leased/{number // 2}", lease=writer.call("lease/grant", TTL=2)["ID"])

        def move():
            while not is_over.is_set():
                self.hosts.flotilla("transfer-leadership", f"n{(self.hosts.leader() + 1) % 3}", "--cluster", "etcd")
                is_over.wait(0.3)

        with ThreadPoolExecutor() as pool:
            work = [pool.submit(write)]
            try:
                watch = client.watch(key=b64("/leased/"), range_end=b64("/leased0"), filters=["NOPUT"])
                next(watch)
                work.append(pool.submit(move))
                files = [self.save(client) for _ in range(3)]
            finally:
                is_over.set()
            for each in work:
                each.result()
        for file in files:
            saved = int(json.loads(run("etcdctl", "snapshot", "status", file, "-w", "json"))["revision"])
            with EtcdHosts(1, restore=[file]) as etcd:
                self.assertEqual(contents(etcd.client(), revision=saved), contents(client, revision=saved))
